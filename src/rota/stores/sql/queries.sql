-- The named queries that all databases share. A database may override a query with its own query of the same name.
--
-- `:name` is a parameter. `:now` is the store's clock, or the time given instead. `in :names` tests against a list that is
-- passed as one parameter. An unfinished job is a row of rota_jobs, and is running if it has a worker. A finished job is a row
-- of rota_history. rota_rooms has the limit partitions, and rota_places their permits. At the time `look_at`, a partition is
-- rechecked for held jobs that can be released.
--
-- The queries here whose names begin with `lock_` have no locking clause. SQLite needs none, because a write transaction locks
-- the whole database. Postgres overrides these queries.
--
-- Some expressions in these files look redundant, but are not:
--
--   `state || ''`, `due + 0`   In a condition, keeps the planner from using that column's index. In a result, keeps the column
--                              converters of the caller's connection from applying, and makes a UUID text.
--   `(select true from ...)`   Like `exists`, but always a lookup for each row, which the planner cannot turn into a join.
--                              It is null without a row, so `(select true ...) is null` is like `not exists`.
--   `(select :now)`            Lets Postgres evaluate the time once for the statement.
--   `where true`               Lets SQLite parse an `on conflict` that follows a `select`.
--
-- Queries that run on the caller's connection are passed by name to the public `Dialect` protocol, so their names and
-- parameters must not change: see insert.py and transactional.py, and `find`.
--
-- `claim` counts a job's claims, and `excused` counts the claims that used no attempt. So `claim - excused` is the number of
-- attempts used. `losses` counts the attempts that were lost with their worker, and `spared` the failures that cost no attempt.

-- name: version
-- The latest migration that has run.
select max(version) from rota_migrations

-- name: needs
-- The lowest schema version that a process must support.
select needs from rota_migrations order by version desc limit 1

-- name: record_needs
-- Store the lowest schema version that a process must support, in the row of the latest migration. A higher stored value is
-- kept, because the use of a feature may have raised it.
update rota_migrations
set needs = (select max(needs) from (select needs from rota_migrations union all select :needs) as required)
where version = (select max(version) from rota_migrations)

-- name: record_migration
-- Record that a migration has run.
insert into rota_migrations (version, name, applied_at) values (:number, :name, :now)

-- fragment: task_columns
-- The columns of a task's declaration.
name, queue, priority, max_attempts, expires, at_most_once, retention, call_defaults

-- name: declare
-- Store a task's defaults. Writes nothing if they are unchanged.
insert into rota_tasks ({task_columns})
values (:name, :queue, :priority, :max_attempts, :expires, :at_most_once, :retention, :call_defaults)
on conflict (name) do update
set queue = excluded.queue, priority = excluded.priority, max_attempts = excluded.max_attempts, expires = excluded.expires,
    at_most_once = excluded.at_most_once, retention = excluded.retention, call_defaults = excluded.call_defaults
where rota_tasks.queue <> excluded.queue
   or rota_tasks.priority <> excluded.priority
   or rota_tasks.max_attempts <> excluded.max_attempts
   or coalesce(rota_tasks.expires, 0) <> coalesce(excluded.expires, 0)
   or rota_tasks.at_most_once <> excluded.at_most_once
   or coalesce(rota_tasks.retention, '') <> coalesce(excluded.retention, '')
   or coalesce(rota_tasks.call_defaults, '') <> coalesce(excluded.call_defaults, '')

-- name: declared
-- A task's defaults.
select {task_columns} from rota_tasks where name = :name

-- name: lock_own_jobs
-- Those of these jobs that belong to a worker, locked until the transaction ends.
select id, claim from rota_jobs where id in :ids and worker = :worker

-- name: record_attempts
-- Record the outcome of these jobs' current attempts.
insert into rota_attempts (job, {attempt_columns})
select id, claim, claim - excused, worker, :now, :outcome, case when claimed_at > :now then 0 else :now - claimed_at end,
       :type, :message, '', :cause
from rota_jobs
where id in :ids
{unless_twin}

-- name: set_cancelled_by
-- Record which parent caused the cancellation of these jobs.
update rota_history set cancelled_by = :cause where id in :ids

-- name: requeue
-- Requeue these running jobs. A job no longer expires if its start was recorded during this claim.
--
-- `:excuse` is added to `excused`, and `:number` is added to `spared`. Every spared claim is also excused, so there are three
-- cases:
--
--   `:excuse`  `:number`  The claim
--   0          0          uses an attempt, which counts as lost.
--   1          0          uses no attempt, and is no failure.
--   1          1          uses no attempt, but counts as a spared failure.
update rota_jobs
set state = 'queued', worker = null, claimed_at = null, excused = excused + :excuse, reason = :reason,
    losses = losses + 1 - :excuse,
    spared = nullif(coalesce(spared, 0) + :number, 0),
    expires_at = case when started = claim then null else expires_at end
where id in :ids

-- fragment: is_scheduled
state = 'scheduled'

-- fragment: may_expire
expires_at is not null and worker is null

-- fragment: first_due
select min(due) from rota_jobs where {is_scheduled} and due < :never

-- fragment: first_expiry
select min(expires_at) from rota_jobs where {may_expire}

-- name: next_due
-- One row with seven columns:
--
--   1. When the next scheduled job is due.
--   2. When the next waiting job expires.
--   3. The current time.
--   4. Whether links are to be settled.
--   5. When the next run of a stored schedule is due.
--   6. Whether the caller must set a timer for the times in columns 1 and 2.
--   7. Whether `rota_resizes` has notes: changed sizes whose held jobs are to be rechecked, or groups of items to be counted.
select ({first_due}), ({first_expiry}), :now, ({any_pending_link}), ({next_stored_run}), ({keeps_timers}), ({any_resize})

-- name: lock_expired
-- The waiting jobs whose expiry time has come.
select id, queue, task from rota_jobs where expires_at <= :now and worker is null order by expires_at limit :limit

-- fragment: queued_queues
-- The names of the queues that have queued jobs, found with a skip scan of the index.
-- Each step of `hop` looks up the next greater name, so the jobs of a queue are not read.
with recursive hop (name) as (
    select (select min(queue) from rota_jobs where state = 'queued')
    union all
    select (select min(queue) from rota_jobs where state = 'queued' and queue > hop.name) from hop where hop.name is not null
)
select name from hop where name is not null

-- name: get
-- All fields of these jobs.
select {unfinished_columns} from rota_jobs where id in :ids
union all
select {finished_columns} from rota_history where id in :ids

-- name: attempts
-- A job's attempts, oldest first. Only the attempts that did not succeed have a record.
select {attempt_columns} from rota_attempts where job in :ids order by claim

-- name: last_attempts
-- A job's last recorded attempts, newest first. Each row ends in the number of all the job's recorded attempts.
select {attempt_columns}, (select count(*) from rota_attempts where job in :ids)
from rota_attempts where job in :ids order by claim desc limit :limit

-- fragment: is_past_cursor
-- Whether a job comes after the id `:before`, at which the previous page ended, if there was one.
(:before is null or id < :before)

-- fragment: job_filter
{is_past_cursor} and {matches_queue_and_task}
and (:worker is null or worker = :worker)

-- name: lock_unfinished
-- The states of those of these jobs that are unfinished, locked until the transaction ends.
select id, {job_state} from rota_jobs where id in :ids order by id

-- name: lock_finished
-- The states of those of these jobs that are finished.
select id, state from rota_history where id in :ids order by id

-- name: request_cancel
-- Ask the workers of these running jobs to stop them.
update rota_jobs set cancelling = true where id in :ids

-- fragment: waits_for_links
-- Whether a job waits for other jobs.
waits > 0 and due = :never

-- name: retry_waiting
-- Queue these waiting jobs now and reset their attempts. A job that was already due keeps its position in the queue. A job that
-- waits for other jobs goes on waiting for them, and only loses its own delay.
update rota_jobs
set state = case when {waits_for_links} then state else 'queued' end,
    excused = claim, looks = 0, losses = 0, spared = null,
    not_before = case when not_before is not null then :now end,
    listening = case when {waits_for_links} then listening end,
    due = case when {waits_for_links} then due
               when state in ('queued', 'held') and due < :now then due
               else :now
          end
where id in :ids

-- name: delete_waiting
-- Delete these unfinished jobs.
delete from rota_jobs where id in :ids

-- name: delete_finished
-- Delete these finished jobs.
delete from rota_history where id in :ids

-- name: existing_ids
-- Those of these ids that are in the store.
select id from rota_jobs where id in :ids
union all
select id from rota_history where id in :ids

-- name: mark
-- Set a savepoint.
savepoint rota_mark

-- name: unmark
-- Release the savepoint.
release savepoint rota_mark

-- name: back_to_mark
-- Roll back to the savepoint.
rollback to savepoint rota_mark

-- name: mark_lock
-- Like `mark`, around one query that locks a job. After an error in that query, `back_to_mark` must still find its own savepoint.
savepoint rota_lock

-- name: keep_lock
-- Release that savepoint.
release savepoint rota_lock

-- name: undo_lock
-- Roll back to that savepoint.
rollback to savepoint rota_lock

-- name: maintenance_due
-- Six flags:
--
-- 1: whether a partition's recheck is over two minutes ahead. That means that the clock was set back, because claims set a
-- recheck at most one minute ahead, unless the partition is paused.
--
-- 2 and 3: whether a schedule has expired, and whether a lasting key has.
--
-- 4 and 5: whether the task index and the held index can be dropped. Only SQLite overrides these two fragments.
--
-- 6: whether there are rows for locking sequences. Only Postgres has them.
select {has_recheck_too_far_ahead},
       exists (select 1 from rota_schedules where keep_until < :now),
       exists (select 1 from rota_keys where expires_at <= :now),
       {has_unneeded_task_index},
       {has_unneeded_held_index},
       {has_sequence_locks}

-- fragment: has_sequence_locks
false

-- fragment: has_unneeded_held_index
false

-- fragment: has_unneeded_task_index
false

-- fragment: schedule_columns
task, name, cron, zone, worker, settled_at, next_at, keep_until, last_at, missed, runs

-- name: edit
-- Edit these waiting jobs. A held job is requeued, so that limits evaluate it again. A job that becomes scheduled loses its
-- link to the partition that held it. A job that waits for other jobs goes on waiting, and the new time applies afterwards.
update rota_jobs
set priority = coalesce(:priority, priority),
    queue = coalesce(:queue, queue),
    due = case when {waits_for_links} then due else coalesce({edited_due}, due) end,
    not_before = case when {waits_for_links} then coalesce({edited_due}, not_before) end,
    -- A postponed job keeps the time between its due time and its expiry.
    expires_at = case
        when expires_at is not null and {given_delay} > 0 and {edited_due} > {own_due}
        then {least}(expires_at + ({edited_due}) - {own_due}, :never)
        else expires_at
    end,
    state = case
        when {waits_for_links} then state
        -- The job is scheduled if the new time is in the future. Without a new time, a scheduled job stays scheduled.
        when coalesce(:run_at - :now, :delay, case when state = 'scheduled' then 1 else 0 end) > 0 then 'scheduled'
        else 'queued'
    end,
    held_limit = case when coalesce(:run_at - :now, :delay, 0) > 0 then null else held_limit end,
    held_key = case when coalesce(:run_at - :now, :delay, 0) > 0 then null else held_key end
where id in :ids

-- name: declarations
-- The defaults of every task.
select {task_columns} from rota_tasks order by name

-- fragment: count_differences
-- The number of finished jobs minus their counters, by queue, task and state, where the two differ.
select queue, task, state, sum(jobs), min(oldest)
from (
    select queue, task, state, count(*) as jobs, min(due) as oldest from rota_history group by queue, task, state
    union all
    select queue, task, state, -jobs, oldest from rota_finished_counts
) as both_counts
group by queue, task, state
having sum(jobs) <> 0

-- name: set_arguments
-- Replace the arguments and keys of a finished job that did not succeed, and return its id. Nothing happens if someone else has
-- changed the arguments. If the call is repeated, the job already has the new arguments, and its id is returned again.
update rota_history set args = :args, key = :key, fair = :fair
where id = :job_id and state <> 'succeeded' and args in (:expected, :args) returning id

-- fragment: kept_attempts
-- The record of a snooze or a release is deleted once it is this many claims old. The records of other outcomes stay.
100
