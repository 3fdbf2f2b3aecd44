-- SQLite's main queries for jobs, and the conventions that all of SQLite's query files follow.
--
-- A query may have several statements. They run in order with the same parameters, and the first that has result columns
-- gives the result. A column named `packed` holds all rows as one JSON array. Fetching the rows one by one would release and
-- reacquire the GIL for each, which costs milliseconds per row while another thread is computing.
--
-- A list or a mapping is passed as JSON and read with `json_each`, whose columns are `key` and `value`. A comment such as
-- "[claim, progress] by id" gives the shape of the entries. SQLite never reorders a `cross join`, so the table on its left is
-- the outer loop. `rota_history` has the finished jobs, and `rota_jobs` has all others. A running job keeps the state 'queued'
-- and has a `worker`. `rota_rooms` has the limits' partitions, and `rota_places` has their permits.

-- fragment: each_job
json_each(:jobs)

-- name: insert
-- Insert jobs, skipping those whose id or key is taken, and return how many were added. The second column is for Postgres,
-- whose `undo_insert` needs ids.
{insert_jobs}
where not exists (select 1 from rota_history where id = {new.id})
on conflict do nothing;
select changes(), null

-- name: insert_alike
-- Like `insert`, for jobs without a key that differ only in their arguments. `jobs` has the arguments by id, so `job.key` is an
-- id. Ids sort by time, so most new ids are above every finished job's id, and need no lookup in `rota_history`.
insert into rota_jobs ({plain_columns})
select job.key, :task, :queue, job.value, :priority, {given_due},
       {given_state}, :max_attempts, :key_waiting, :now, :context
from json_each(:jobs) as job
where job.key > coalesce((select max(id) from rota_history), '') or not exists (select 1 from rota_history where id = job.key)
on conflict do nothing;
select changes(), null

-- name: undo_insert
-- Delete the last `:many` jobs that this transaction added. They are the table's last rows, because this transaction is the
-- only writer.
delete from rota_jobs where rowid in (select rowid from rota_jobs order by rowid desc limit :many)

-- fragment: compared.id
-- The fields of an entry `e` of `compare`.
json_extract(e.value, '$[0]')

-- fragment: compared.task
json_extract(e.value, '$[1]')

-- fragment: compared.args
json_extract(e.value, '$[2]')

-- fragment: compared.key
json_extract(e.value, '$[3]')

-- fragment: compared.context
json_extract(e.value, '$[4]')

-- fragment: same_job
-- Whether the stored job `j` is the job that the entry describes.
j.task = {compared.task} and j.args = {compared.args} and j.context is {compared.context}
and (j.key is {compared.key} or (j.key is null and j.key_waiting and j.claim > 0))

-- name: compare
-- For each of these jobs whose id is taken, return whether the stored job is the same job. An entry is [id, task, args, key,
-- context]. A key with `key_waiting` is cleared by the first claim, so a claimed job may lack it. `|| ''` makes the id an
-- expression, so that column converters on the caller's connection do not apply to it.
select j.id || '', {same_job} from json_each(:jobs) as e cross join rota_jobs as j where j.id = {compared.id}
union all
select j.id || '', {same_job} from json_each(:jobs) as e cross join rota_history as j where j.id = {compared.id}

-- name: insert_one
-- Insert a job, unless its id or key is taken.
{insert_one}
returning 1

-- name: insert_one_no_returning
-- Like `insert_one`, for callers that can read the row count. `returning` builds a temporary table, which takes a tenth of a
-- durable insert's time.
{insert_one}

-- name: has_queued
-- Whether a claim on these queues would find anything.
select 1
from json_each(:queues) as q
where exists (select 1 from rota_jobs where queue = q.value and {is_ready})
limit 1

-- name: outlook
-- One row with everything that an idle worker acts on: the alphabetically first queue that has queued jobs, whether
-- `Store.promote` has links to settle, when the next scheduled job is due, when the next waiting job expires, the pauses, and
-- the next run of a stored schedule.
select (select min(queue) from rota_jobs where {is_ready}),
       ({any_pending_link}),
       (select min(due) from rota_jobs where state = 'scheduled'),
       ({first_expiry}),
       (select group_concat(name || ' ' || coalesce(paused_until, '')) from rota_queues),
       (select min(next_at) from rota_stored_schedules)

-- name: merge_queues
-- The rowids of the first queued jobs of these queues, as one JSON array. The ordered recursion is a k-way merge. It starts
-- with the first job of every queue. Each step outputs the earliest of the jobs found so far, and adds the next job of that
-- job's queue. So the query reads one job of every queue, and one more for each job that it returns.
with recursive merged (job, queue, priority, due, id) as (
    select j.rowid, j.queue, j.priority, j.due, j.id
    from json_each(:queues) as q cross join rota_jobs as j
    where j.rowid = (
        select rowid from rota_jobs
        where queue = q.value and {is_ready}
        order by priority desc, due, id
        limit 1
    )
    union all
    select j.rowid, j.queue, j.priority, j.due, j.id
    from merged as m cross join rota_jobs as j
    -- The next job has a later id, or else a later due time, or else a lower priority. Each case is one seek in the index.
    where j.rowid = coalesce(
        (select rowid from rota_jobs
         where queue = m.queue and {is_ready} and priority = m.priority and due = m.due and id > m.id
         order by id
         limit 1),
        (select rowid from rota_jobs
         where queue = m.queue and {is_ready} and priority = m.priority and due > m.due
         order by due, id
         limit 1),
        (select rowid from rota_jobs
         where queue = m.queue and {is_ready} and priority < m.priority
         order by priority desc, due, id
         limit 1)
    )
    -- By priority, due time and id.
    order by 3 desc, 4, 5
    limit :limit
)
select json_group_array(job) from merged

-- name: first_of_queue
-- Like `merge_queues`, for one queue, whose index already has the right order. Merging would slow a large claim by a quarter.
select json_group_array(rowid)
from (select rowid from rota_jobs where queue = :queue and {is_ready} order by priority desc, due, id limit :limit)

-- fragment: claimed.args
-- A job's arguments, or null if they are large. `large_args` reads the large ones.
-- This fragment and the other `claimed.*` fragments are parts of `claimed_columns`, which lists the fields of `Claimed`. The
-- fields are read just before the job is claimed. A field has a fragment if its value differs from the stored column.
case when length(args) < :max_inline then args end

-- fragment: claimed.claim
claim + 1

-- fragment: claimed.key
case when key_waiting then null else key end

-- fragment: claimed.expires_in
expires_at - :now

-- fragment: claimed.spared
coalesce(spared, 0)

-- fragment: claimed.may_have_links
claim = 0 or {has_links}

-- name: claim
-- Claim the jobs with these row ids, which were found in this transaction, if the worker is registered.
select json_group_array(json_array({claimed_columns})) as packed
from rota_jobs
where rowid in :rowids and {worker_is_registered};
update rota_jobs set {set_claimed} where rowid in :rowids and {worker_is_registered}

-- name: large_args
-- The arguments of these jobs. Large arguments are faster to read directly than packed into JSON.
select id, args from rota_jobs where id in :ids

-- name: lock_completed
-- No-op: a writer locks the whole file.
select 1

-- fragment: completions_and_jobs
-- Each entry `e`, which is an `End`, with the jobs `j`. Use it with `is_current_claim`, which is the join's condition.
json_each(:completions) as e cross join rota_jobs as j

-- fragment: is_current_claim
-- Whether `j` is the job of the entry `e`, and still runs under this worker's claim.
j.id = e.key and j.worker = :worker and j.claim = json_extract(e.value, '$[{end.claim}]')

-- name: succeed
-- Move succeeded jobs to `rota_history`, if their claim is current. The first statement copies the jobs, the second returns
-- their ids, and the third deletes the originals.
-- The copies are among the last rows of `rota_history`, so the last two statements search only as many rows as there are ids.
-- If some claim was not current, that range also includes older rows. Those do not match, because only a job that was just
-- copied is in both tables.
insert into rota_history ({history_columns})
select {copied_values},
       'succeeded', due, :now, json_extract(e.value, '$[{end.took}]'),
           json_extract(e.value, '$[{end.result}]'), json_extract(e.value, '$[{end.reason}]')
from {completions_and_jobs} where {is_current_claim};
-- Return the ids of the moved jobs.
select json_group_array(json_array(id)) as packed
from rota_history as h
where rowid > (select max(rowid) from rota_history) - json_array_length(:ids)
  and exists (select 1 from rota_jobs where id = h.id and worker = :worker);
delete from rota_jobs
where id in (select id from rota_history where rowid > (select max(rowid) from rota_history) - json_array_length(:ids))
  and worker = :worker

-- name: drop
-- Delete finished jobs that are not to be kept, if their claim is current.
select json_group_array(json_array(j.id)) as packed
from {completions_and_jobs} where {is_current_claim};
-- End the new links to these jobs. The `exists` skips the work if no link at all is waiting for `Store.promote`. The unary plus
-- keeps SQLite from searching by stage.
update rota_links
set stage = 'ended', outcome = null
where exists (select 1 from rota_links where {link_is_pending})
  and +stage = 'new'
  and parent in (select j.id from {completions_and_jobs} where {is_current_claim});
-- Delete the jobs' attempts, their logs if the store has any, and the jobs themselves. A job on its first claim has no
-- attempts.
delete from rota_attempts where job in (select j.id from {completions_and_jobs} where {is_current_claim} and j.claim > 1);
delete from rota_logs
where (select max(rowid) from rota_logs) is not null
  and job in (select j.id from {completions_and_jobs} where {is_current_claim});
delete from rota_jobs where rowid in (select j.rowid from {completions_and_jobs} where {is_current_claim})

-- fragment: ended_attempt_values
-- The values of `attempt_columns` for the job `j` and its entry `e`.
j.claim, j.claim - j.excused, j.worker, :now,
json_extract(e.value, '$[{end.outcome}]'),
json_extract(e.value, '$[{end.took}]'),
json_extract(e.value, '$[{end.error_type}]'),
json_extract(e.value, '$[{end.message}]'),
json_extract(e.value, '$[{end.trace}]'),
json_extract(e.value, '$[{end.cause}]')

-- name: fail
-- Move failed or cancelled jobs to `rota_history` and record the attempt, if their claim is current. A job that is not to be
-- kept (`is_kept`) is left for `drop` to delete.
select json_group_array(json_array(j.id)) as packed
from {completions_and_jobs} where {is_current_claim} and {is_kept};
insert into rota_attempts (job, {attempt_columns})
select j.id, {ended_attempt_values}
from {completions_and_jobs} where {is_current_claim} and {is_kept};
insert into rota_history ({history_columns})
select {copied_values},
       json_extract(e.value, '$[{end.state}]'), due, :now, json_extract(e.value, '$[{end.took}]'), null,
           json_extract(e.value, '$[{end.reason}]')
from {completions_and_jobs} where {is_current_claim} and {is_kept};
delete from rota_jobs where rowid in (select j.rowid from {completions_and_jobs} where {is_current_claim} and {is_kept})

-- fragment: is_kept
-- Whether the job `j` is kept. If the entry has `only_halting`, the job is kept only if it halts its sequence.
(j.halt or json_extract(e.value, '$[{end.only_halting}]') is null)

-- name: put_back
-- Requeue or schedule jobs and record the attempt, if their claim is current. A job whose cancellation was requested is
-- cancelled instead.
select json_group_array(json_array(j.id)) as packed
from {completions_and_jobs} where {is_current_claim};
-- Record the attempts. A job keeps the records of its last `kept_attempts` claims. Among its older records, delete those of
-- snoozes and releases.
insert into rota_attempts (job, {attempt_columns})
select j.id, {ended_attempt_values}
from {completions_and_jobs} where {is_current_claim};
delete from rota_attempts
where (job, claim) in (
    select a.job, a.claim
    from (
        select j.id, j.claim - {kept_attempts} as until
        from {completions_and_jobs} where {is_current_claim} and j.claim > {kept_attempts}
    ) as old
    cross join rota_attempts as a
    where a.job = old.id and a.claim <= old.until and a.outcome in ('snoozed', 'released')
);
-- Cancel the jobs whose cancellation was requested.
insert into rota_history ({history_columns})
select {copied_values},
       'cancelled', due, :now, json_extract(e.value, '$[{end.took}]'), null, 'cancelled while running'
from {completions_and_jobs} where {is_current_claim} and j.cancelling;
delete from rota_jobs where rowid in (select j.rowid from {completions_and_jobs} where {is_current_claim} and j.cancelling);
-- Requeue the other jobs. The first of these cases that applies decides:
-- - A job that listens for signals, and was woken while it ran, is queued and due now.
-- - A parked job waits for its children or for a signal, not for a time. If it listens, or still has links to wait for
--   (`waits > 0`), it is scheduled for `:never`, a time in the year 9999.
-- - Any other job is due after the delay `requeued.wait`. If that is null, the job keeps its due time.
update rota_jobs
set state = case when woken and requeued.listens then 'queued'
                 when requeued.wait > 0 or (requeued.parked and (waits > 0 or requeued.listens)) then 'scheduled'
                 else 'queued' end,
    due = case when woken and requeued.listens then :now
               when requeued.parked and (waits > 0 or requeued.listens) then :never
               else coalesce(:now + requeued.wait, due) end,
    not_before = :now + requeued.own_wait,
    reason = requeued.reason, listening = nullif(requeued.listens, false), woken = null,
    excused = excused + requeued.excuse, looks = requeued.unknown_releases, worker = null, claimed_at = null,
    spared = case when requeued.cause = 'call_failed' then coalesce(spared, 0) + 1 else spared end,
    expires_at = case when requeued.unstarted then expires_at end,
    at_most_once = case when requeued.keeps_start then at_most_once end
from (
    select key as id,
           json_extract(value, '$[{end.claim}]') as claim,
           json_extract(value, '$[{end.wait}]') as wait,
           json_extract(value, '$[{end.reason}]') as reason,
           json_extract(value, '$[{end.excused}]') as excuse,
           json_extract(value, '$[{end.unknown_releases}]') as unknown_releases,
           json_extract(value, '$[{end.cause}]') as cause,
           json_extract(value, '$[{end.outcome}]') = 'released' and json_extract(value, '$[{end.took}]') = 0 as unstarted,
           json_extract(value, '$[{end.parked}]') as parked,
           json_extract(value, '$[{end.keeps_start}]') as keeps_start,
           json_extract(value, '$[{end.listens}]') as listens,
           json_extract(value, '$[{end.own_wait}]') as own_wait
    from json_each(:completions)
) as requeued
where rota_jobs.id = requeued.id and worker = :worker and rota_jobs.claim = requeued.claim

-- name: progress
-- Store the progress of running jobs, if their claim is current: [claim, progress] by id.
update rota_jobs
set progress = entry.progress
from (
    select key as id, json_extract(value, '$[0]') as claim, json_extract(value, '$[1]') as progress from json_each(:reports)
) as entry
where rota_jobs.id = entry.id and worker = :worker and rota_jobs.claim = entry.claim

-- name: promote
-- Queue the scheduled jobs that are due, earliest first, and return how many.
update rota_jobs
set state = 'queued'
where rowid in (select rowid from rota_jobs where state = 'scheduled' and due <= :now order by due limit :limit);
select changes()

-- name: finalize
-- Move unfinished jobs to `rota_history` in a final state. A job that waited for other jobs gets its own due time back.
insert into rota_history ({history_columns})
select {copied_values},
       :state, {own_due}, :now, null, null, :reason
from rota_jobs as j
where id in :ids;
delete from rota_jobs where id in :ids

-- name: retry_finished
-- Requeue finished jobs, except those whose key is taken, and return their ids.
{requeue_finished};
select id from rota_jobs where id in :ids;
delete from rota_history where id in :ids and id in (select id from rota_jobs)

-- fragment: final_state
-- A finished job's state. The index of finished jobs is on this expression, which a query must repeat to use the index. With an
-- index on the plain column, SQLite would use it for every search by state, and then sort all that it found.
state || ''

-- fragment: is_recent
-- Whether a job was enqueued within the last `span`. The first condition only lets SQLite use the index of ids. An id is a
-- UUIDv7, which begins with its creation time as 48 bits of milliseconds. `printf` builds the lowest id that could have been
-- created five seconds before the period began. The five seconds allow for clock skew.
id > printf('%08x-%04x-7000-8000-000000000000', ((:now - :span) / 1000 - 5000) >> 16, ((:now - :span) / 1000 - 5000) & 65535)
and created_at > :now - :span

-- fragment: queued_queues
-- The queues that have queued jobs, found with a skip scan of the index: each row of `hop` seeks the next larger queue name.
with recursive hop (name) as (
    select (select min(queue) from rota_jobs where {is_ready})
    union all
    select (select min(queue) from rota_jobs where {is_ready} and queue > hop.name)
    from hop
    where hop.name is not null
)
select name from hop where name is not null

-- name: notify
-- No-op: idle workers see every commit.
select 1

-- name: notify_enqueued
-- No-op, like `notify`.
select 1

-- name: wake_for_requeued
-- No-op, like `notify`.
select 1

-- fragment: keeps_timers
-- Whether the caller must set its own timers for due and expiring jobs. On SQLite every worker does.
true

-- fragment: tasks_of_worker
-- The tasks that this worker knows.
select value from json_each((select tasks from rota_workers where id = :worker))

-- fragment: partition_is_due
-- Whether the partition `r` is due for a recheck, and this worker knows its limit or the task of one of its held jobs.
look_at <= :now
  and (
      name in :names
      or exists (
          select 1
          from rota_jobs
          where {is_held_by_r}
            and task in ({tasks_of_worker})
      )
  )

-- fragment: permit_job
-- A row if the job that took `permit` is still running. `permit.key` is the job's id, and `permit.value` is its claim number.
select 1 from rota_jobs where id = permit.key and claim = permit.value and worker is not null

-- fragment: held_queues
-- Defines `hop (name, key, queue)`: the queues in which these partitions hold jobs, found with a skip scan of
-- the index. The last row of each partition has a null queue.
with recursive hop (name, key, queue) as (
    select {asked_partition.name}, {asked_partition.key},
           (select min(queue)
            from rota_jobs
            where state = 'held' and held_limit = {asked_partition.name} and held_key = {asked_partition.key})
    from json_each(:partitions) as o
    union all
    select name, key,
           (select min(queue)
            from rota_jobs
            where {is_held_by_hop} and queue > hop.queue)
    from hop
    where queue is not null
)

-- fragment: each_permit
-- Each `permit` of each permit row `p`.
rota_places as p cross join json_each(p.jobs) as permit

-- fragment: partition_is_idle
-- Whether a partition has no held jobs (`look_at`), no last start that still counts (`keep_until`), no cooldown
-- (`closed_until`) and no running job.
look_at is null
  and coalesce(keep_until, 0) < :now
  and coalesce(closed_until, 0) < :now
  and not exists (
      select 1
      from {each_permit}
      where p.name = rota_rooms.name and p.key = rota_rooms.key
        and exists ({permit_job})
  )

-- name: existing_tables
-- The tables of the database.
select name from sqlite_master where type = 'table'

-- name: files
-- The files of a connection's databases.
pragma database_list

-- fragment: held_by
-- The limit and key of the partition that holds an imported job.
json_extract({row.held_by}, '$[0]'), json_extract({row.held_by}, '$[1]')

-- name: lock_file
-- Take the write lock until the transaction ends. It deletes nothing.
delete from rota_workers where false
