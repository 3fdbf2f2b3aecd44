-- The named queries that every database runs unchanged.
--
-- `:name` is a parameter. `:now` is the store's clock, or the time given instead. `in :names` tests against a list that is
-- passed as one parameter. An unfinished job is a row of rota_jobs, and is running if it has a worker. A finished job is a row
-- of rota_history. rota_rooms has the limit partitions, rota_places their permits, and rota_tallies (Postgres only) the permits
-- that workers of earlier releases count. A partition is rechecked for held jobs that can be released at its `look_at`.
--
-- Queries that run on the caller's connection are passed by name to the public `Dialect` protocol, so their names and
-- parameters must not change: see insert.py and transactional.py, and `find`.

-- name: version
-- The latest migration that has run.
select max(version) from rota_migrations

-- name: needs
-- The lowest schema version that a process must support.
select needs from rota_migrations order by version desc limit 1

-- name: record_needs
-- Store that version with the latest migration. It never decreases, because the use of a feature may have raised it.
update rota_migrations
set needs = (select max(needs) from (select needs from rota_migrations union all select :needs) as required)
where version = (select max(version) from rota_migrations)

-- name: suspend_outdated
-- Rename the workers that do not support this version, so that their claims find no registration. The rows keep their leases.
update rota_workers
set id = 'outdated:' || id, asleep = false, concurrency = 0, trouble = :trouble
where coalesce(supports, 0) < :needs and lease_until >= :now and substr(id, 1, 9) <> 'outdated:'
returning 1

-- name: expire_outdated
-- End the leases of those of them that have no jobs.
update rota_workers
set lease_until = 0
where substr(id, 1, 9) = 'outdated:' and substr(id, 10) not in (select worker from rota_jobs where worker is not null)

-- name: restore_outdated
-- Give them their ids back once their leases have expired, so that they are rescued like any dead worker.
update rota_workers set id = substr(id, 10) where substr(id, 1, 9) = 'outdated:' and lease_until <= :now

-- name: delete_outdated
-- Delete the renamed row of a worker that has left, unless it still has a job.
delete from rota_workers
where id = 'outdated:' || :worker
  and not exists (select 1 from rota_jobs where worker = substr(rota_workers.id, 10))

-- name: record_migration
-- Record that a migration has run.
insert into rota_migrations (version, name, applied_at) values (:number, :name, :now)

-- name: declare
-- Store a task's defaults. Writes nothing if they are unchanged.
insert into rota_tasks (name, queue, priority, max_attempts, expires, at_most_once, retention)
values (:name, :queue, :priority, :max_attempts, :expires, :at_most_once, :retention)
on conflict (name) do update
set queue = excluded.queue, priority = excluded.priority, max_attempts = excluded.max_attempts, expires = excluded.expires,
    at_most_once = excluded.at_most_once, retention = excluded.retention
where rota_tasks.queue <> excluded.queue
   or rota_tasks.priority <> excluded.priority
   or rota_tasks.max_attempts <> excluded.max_attempts
   or coalesce(rota_tasks.expires, 0) <> coalesce(excluded.expires, 0)
   or rota_tasks.at_most_once <> excluded.at_most_once
   or coalesce(rota_tasks.retention, '') <> coalesce(excluded.retention, '')

-- name: declared
-- A task's defaults.
select name, queue, priority, max_attempts, expires, at_most_once, retention from rota_tasks where name = :name

-- name: join
-- Register a worker. Adds nothing if its id exists.
insert into rota_workers (id, name, host, pid, queues, tasks, concurrency, lease, version, started_at, lease_until, trouble, limits,
                          supports, records_starts, excluded, task_versions, fault, retentions, takes_requests, quiet)
values (:id, :name, :host, :pid, :served, :tasks, :concurrency, :lease, :version, :now, :now + :lease, :trouble, :limits, :supports,
        :records_starts, :excluded, :task_versions, :fault, :retentions, :takes_requests, :quiet)
on conflict do nothing
returning id

-- name: retire
-- Record that a worker serves no queue any more.
update rota_workers set queues = '[]' where id = :worker

-- name: ask_workers
-- Store a request for those of these workers that take requests. Only a stop follows a stop.
update rota_workers
set request = :worker_request
where id in :workers and takes_requests and (:worker_request = 'stop' or coalesce(request, '') <> 'stop')
returning id

-- name: set_quiet
-- Record whether a worker has stopped claiming on request.
update rota_workers set quiet = :quiet where id = :worker

-- name: workers
-- Every registered worker, oldest first.
select id, name, host, pid, queues, tasks, concurrency, lease, version, started_at, lease_until, asleep, trouble, limits,
       records_starts, excluded, task_versions, fault, retentions, takes_requests, request, quiet
from rota_workers
order by started_at, id

-- name: heartbeat
-- Renew a worker's lease, if it is still registered. One that was shut out keeps its lease while it finishes its jobs.
update rota_workers set lease_until = :now + lease where id in (:worker, 'outdated:' || :worker) returning request

-- name: expire
-- End a worker's lease.
update rota_workers set lease_until = :now where id in (:worker, 'outdated:' || :worker) and lease_until > :now

-- name: running_claims
-- The current claim and cancellation flag of the jobs that a worker reports as running.
select id, claim, cancelling from rota_jobs where id in :ids and worker = :worker

-- name: lock_worker
-- Keep a worker from claiming until the transaction ends.
select 1 from rota_workers where id = :worker

-- name: delete_workers
-- Delete those of these workers that have no jobs left, and return their ids.
delete from rota_workers
where id in :workers and id not in (select worker from rota_jobs where worker in :workers)
returning id

-- name: postpone_rescue
-- Retry the rescue of these dead workers after a delay.
update rota_workers set lease_until = :now + :wait where id in :workers

-- name: next_lease
-- When the next lease expires.
select min(lease_until), :now from rota_workers

-- name: expired_workers
-- The workers whose lease has expired.
select id, name, records_starts from rota_workers where lease_until <= :now order by id

-- name: claimed_by
-- Up to `limit` jobs of these workers. This scans all unfinished jobs: an index on the worker would slow every claim, and
-- workers rarely die.
select {rescue_columns} from rota_jobs where worker in :workers order by id
limit :limit

-- name: untracked_claims
-- A worker's jobs other than these.
select {rescue_columns} from rota_jobs where worker = :worker and not (id in :ids) order by id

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

-- name: set_cancelled_by
-- Record the parent whose end has cancelled these jobs.
update rota_history set cancelled_by = :cause where id in :ids

-- name: requeue
-- Requeue these running jobs. The attempt counts as lost unless it is excused. A job whose start is recorded no longer expires.
-- An older process resets the attempts without the losses, so those are capped. `number` is 1 if the job is spared.
update rota_jobs
set state = 'queued', worker = null, claimed_at = null, excused = excused + :excuse, reason = :reason,
    losses = case when losses < claim - excused then losses else claim - excused - 1 end + 1 - :excuse,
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
-- When the next scheduled job is due, when the next waiting job expires, whether links are to be settled, the next stored run,
-- and whether the caller must set a timer for the first two.
select ({first_due}), ({first_expiry}), :now, ({any_pending_link}), ({next_stored_run}), ({keeps_timers})

-- name: lock_expired
-- The waiting jobs whose expiry time has come.
select id, queue, task from rota_jobs where expires_at <= :now and worker is null order by expires_at limit :limit

-- name: lock_debounced
-- Lock the other job that has this unique key, and return it with the partition that released it, if any. A job that may
-- have steps counts as running: they belong to its arguments. An item that leads a full batch returns its context.
update rota_jobs
set key_waiting = true
where key = :key and task = :task and id <> :job_id
returning id || '', worker is not null or (claim > 0 and waits is not null), created_at + 0, coalesce(not_before, due),
          case when state = 'queued' then held_limit end, held_key || '', case when leads then context end, :now

-- name: release_key
-- Take the unique keys away from these jobs.
update rota_jobs set key = null where id in :ids

-- name: replace_waiting
-- Overwrite a waiting job with a later call, and reset its attempts. A held job is requeued, as its limits may differ now.
update rota_jobs
set ({replaced_columns}) = (select {new.replaced_columns} from {each_job}),
    due = case when waits > 0 then due else :run_at end, not_before = case when waits > 0 then :run_at end,
    state = case when :run_at > :now or waits > 0 then 'scheduled' else 'queued' end, expires_at = :expires_at, max_due = :max_due,
    replaced = coalesce(replaced, 0) + :number, excused = claim, looks = 0, losses = 0, spared = null, reason = null,
    version = null, held_limit = null, held_key = null, leads = null
where id = :job_id

-- name: queues
-- The queues that have queued jobs.
{queued_queues}

-- name: waiting_queues
-- The same, and the queues with held jobs in the partitions that are rechecked next: [name, whether held].
select name, false from ({queued_queues}) as queued
union all
select queue, true from (
    with recursive hop (name, key, queue) as (
        select name, key,
               (select queue from rota_jobs where state = 'held' and held_limit = r.name and held_key = r.key order by queue limit 1)
        from (select name, key from rota_rooms where look_at is not null order by look_at limit 300) as r
        union all
        select name, key,
               (select queue
                from rota_jobs
                where state = 'held' and held_limit = hop.name and held_key = hop.key and queue > hop.queue
                order by queue
                limit 1)
        from hop
        where queue is not null
    )
    select distinct queue from hop where queue is not null
) as held

-- fragment: queued_queues
-- A skip scan of the index.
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
-- The attempts of a job that did not succeed, oldest first.
select {attempt_columns} from rota_attempts where job in :ids order by claim

-- name: last_attempts
-- The last attempts of a job that did not succeed, newest first, each with the number of them all.
select {attempt_columns}, (select count(*) from rota_attempts where job in :ids)
from rota_attempts where job in :ids order by claim desc limit :limit

-- fragment: job_filter
(:before is null or id < :before) and (:queue is null or queue = :queue) and (:task is null or task = :task)
and (:worker is null or worker = :worker)

-- name: find
-- The newest jobs that match a filter. Each half reads its table in descending id order, and is skipped if it cannot match.
select * from (
    select * from (
        select {unfinished_columns}
        from rota_jobs
        where :among_live and {job_state} in :states and (:key is null or key = :key) and {job_filter}
        order by id desc
        limit :limit
    ) as live
    union all
    select * from (
        select {finished_columns}
        from rota_history
        where :among_finished and state in :states and (:key is null or key = :key) and {job_filter}
        order by id desc
        limit :limit
    ) as finished
) as either
order by id desc
limit :limit

-- name: find_failed
-- The newest failed jobs, read from their own index.
select {finished_columns}
from rota_history
where state = 'failed' and (:key is null or key = :key) and {job_filter}
order by id desc
limit :limit

-- name: find_key
-- The newest jobs with a unique key, read from the key indexes.
select * from (
    select {unfinished_columns} from rota_jobs where key = :key
    union all
    select {finished_columns} from rota_history where key = :key
) as either
where state in :states and {job_filter}
order by id desc
limit :limit

-- name: counts
-- The number of jobs and their earliest due time, by queue, task and state.
select queue, task, {job_state}, count(*), min(due)
from rota_jobs
group by 1, 2, 3
union all
select queue, task, state, count(*), min(due)
from rota_history
group by 1, 2, 3

-- name: unfinished
-- The number of unfinished jobs and their earliest due time, by queue, state and worker.
select queue, {job_state}, worker, count(*), min(due)
from rota_jobs
group by 1, 2, 3

-- name: latest
-- The most recently finished jobs in a final state.
select {finished_columns}
from rota_history
where {final_state} = :state
order by finished_at desc
limit :limit

-- name: lock_unfinished
-- The states of those of these jobs that are unfinished, locked until the transaction ends.
select id, {job_state} from rota_jobs where id in :ids order by id

-- name: lock_finished
-- The states of those of these jobs that are finished.
select id, state from rota_history where id in :ids order by id

-- name: request_cancel
-- Ask the workers of these running jobs to stop them.
update rota_jobs set cancelling = true where id in :ids

-- name: retry_waiting
-- Queue these waiting jobs now and reset their attempts. A job that was already due keeps its position. A job that
-- waits for other jobs, and so is due `:never`, only loses its own delay.
update rota_jobs
set state = case when waits > 0 and due = :never then state else 'queued' end, excused = claim, looks = 0, losses = 0,
    spared = null,
    not_before = case when not_before is not null then :now end,
    listening = case when waits > 0 and due = :never then listening end,
    due = case when waits > 0 and due = :never then due
               when state in ('queued', 'held') and due < :now then due else :now end
where id in :ids

-- name: delete_waiting
-- Delete these unfinished jobs.
delete from rota_jobs where id in :ids

-- name: delete_finished
-- Delete these finished jobs.
delete from rota_history where id in :ids

-- name: prunable
-- How many jobs in a final state finished more than `age` ago.
select count(*) - (select count(*) from rota_history where {is_halted} and :state = 'failed' and finished_at + 0 < :now - :age)
from rota_history
where {final_state} = :state and finished_at < :now - :age

-- name: existing_ids
-- Those of these ids that are in the store.
select id from rota_jobs where id in :ids
union all
select id from rota_history where id in :ids

-- name: holder
-- The unfinished job of a task that has this unique key.
select id from rota_jobs where key = :key and task = :task

-- name: mark
-- Set a savepoint.
savepoint rota_mark

-- name: unmark
-- Release the savepoint.
release savepoint rota_mark

-- name: back_to_mark
-- Roll back to the savepoint.
rollback to savepoint rota_mark

-- name: overrides
-- The limit sizes that were set at run time.
select name, size from rota_limits

-- name: override
-- Override a limit's size.
insert into rota_limits (name, size) values (:name, :size) on conflict (name) do update set size = excluded.size

-- name: clear_override
-- Restore the size that the code declares.
delete from rota_limits where name = :name

-- name: partitions_of_limit
-- The partitions of a limit.
select name, key from rota_rooms where name = :name

-- name: maintenance_due
-- Whether a partition's recheck is further ahead than the minute that claims set, which means that the clock was set back; and
-- whether a schedule and a lasting key have expired.
select exists (select 1 from rota_rooms where look_at > :now + 120000000),
       exists (select 1 from rota_schedules where keep_until < :now),
       exists (select 1 from rota_keys where expires_at <= :now)

-- name: partitions_with_held_jobs
-- The partitions that hold jobs and are not yet due for a recheck.
select name, key from rota_rooms where look_at > :now

-- name: last_held_by
-- The partitions that last held those of these jobs that are queued.
select distinct held_limit, held_key from rota_jobs where id in :ids and state = 'queued' and held_limit is not null

-- name: next_available
-- When a partition of these limits next gains capacity by the passing of time.
select ({next_opening}), :now

-- name: claim_ids
-- Claim these jobs for a worker.
update rota_jobs set {set_claimed}, held_limit = null, held_key = null
where id in :ids

-- name: pause
-- Pause a queue until a time, for a duration, or until it is resumed. A queue that is already paused keeps its `paused_at`.
insert into rota_queues (name, paused_at, paused_until, paused_by)
values (:queue, :now, coalesce(:until, :now + :span), :by)
on conflict (name) do update
set paused_until = excluded.paused_until, paused_by = excluded.paused_by,
    paused_at = case
        when rota_queues.paused_until is null or rota_queues.paused_until > :now then rota_queues.paused_at
        else excluded.paused_at
    end

-- name: resume
-- Resume a queue, and return whether it was still paused.
delete from rota_queues where name = :queue returning paused_until is null or paused_until > :now

-- name: pauses
-- Every pause that was not resumed manually, including expired ones.
select name, paused_at, paused_until, paused_by from rota_queues order by name

-- name: paused
-- The queues that are paused now, and until when.
select name, paused_until, :now from rota_queues where paused_until is null or paused_until > :now

-- fragment: schedule_columns
task, name, cron, zone, worker, settled_at, next_at, keep_until, last_at, missed, runs

-- name: schedules
-- Every schedule with the current time, or one row with the time and nulls if there is none.
select :now, {schedule_columns}
from (select 1) as once
left join rota_schedules on true

-- name: add_schedule
-- Add a schedule, unless it exists.
insert into rota_schedules ({schedule_columns})
values (:task, :name, :cron, :zone, :worker, :settled_at, :next_at, :keep_until, :last_at, :missed, :runs)
on conflict do nothing
returning 1

-- name: swap_schedule
-- Update a schedule if it is unchanged since it was read.
update rota_schedules
set cron = :cron, zone = :zone, worker = :worker, settled_at = :settled_at, next_at = :next_at, keep_until = :keep_until,
    last_at = :last_at, missed = :missed, runs = :runs
where task = :task and name = :name and cron = :read_cron and zone = :read_zone and next_at = :read_next_at
returning 1

-- name: delete_schedule
-- Delete a schedule.
delete from rota_schedules where task = :task and name = :name

-- name: prune_schedules
-- Delete the schedules that no worker has advanced in time.
delete from rota_schedules where keep_until < :now

-- name: edit
-- Edit these waiting jobs. A held job is requeued, so that limits evaluate it again. A job that becomes scheduled loses its
-- link to the partition that held it. A job that waits for other jobs goes on waiting, and the new time applies afterwards.
update rota_jobs
set priority = coalesce(:priority, priority),
    queue = coalesce(:queue, queue),
    due = case when waits > 0 and due = :never then due else coalesce({edited_due}, due) end,
    not_before = case when waits > 0 and due = :never then coalesce({edited_due}, not_before) end,
    state = case
        when waits > 0 and due = :never then state
        when coalesce(:run_at - :now, :delay, case when state = 'scheduled' then 1 else 0 end) > 0 then 'scheduled'
        else 'queued'
    end,
    held_limit = case when coalesce(:run_at - :now, :delay, 0) > 0 then null else held_limit end,
    held_key = case when coalesce(:run_at - :now, :delay, 0) > 0 then null else held_key end
where id in :ids

-- name: dump
-- All fields of these jobs, and how many times in a row each was released because its task was unknown.
select {unfinished_columns}, looks from rota_jobs where id in :ids
union all
select {finished_columns}, 0 from rota_history where id in :ids

-- name: dump_starts
-- The recorded starts of these jobs that are still in force.
select id, started, at_most_once from rota_jobs where id in :ids and (at_most_once or (worker is not null and started = claim))

-- name: load_unfinished
-- Import unfinished jobs.
insert into rota_jobs ({loaded_unfinished_columns}, state, held_limit, held_key, halt, listening, looks, ticket)
select {row.loaded_unfinished_columns}, case {row.state} when 'running' then 'queued' else {row.state} end, {held_by},
       nullif({row.halt}, false), nullif({row.listening}, false), {row.looks}, {row.ticket}
from {each_job}

-- name: load_finished
-- Import finished jobs.
insert into rota_history ({loaded_finished_columns}, halt, ticket)
select {row.loaded_finished_columns}, nullif({row.halt}, false), {row.ticket}
from {each_job}

-- name: load_start
-- Import the recorded start of a job.
update rota_jobs set started = :number, at_most_once = :at_most_once where id in :ids

-- name: dump_attempts
-- The attempts of these jobs that did not succeed, oldest first.
select job, {attempt_columns} from rota_attempts where job in :ids order by job, claim

-- name: dump_partitions
-- The next partitions that have a last start or a cooldown.
select name, key, started_at, keep_until, closed_until, used
from rota_rooms
where (name, key) > (:name, :key) and (started_at is not null or closed_until is not null)
order by name, key
limit :limit

-- name: declarations
-- The defaults of every task.
select name, queue, priority, max_attempts, expires, at_most_once, retention from rota_tasks order by name

-- name: unfinished_counts
-- The number of unfinished jobs, their earliest due time and the number of overdue scheduled jobs, by queue, task and state.
select queue, task, {job_state}, count(*), min(due),
       count(*) filter (where state = 'scheduled' and worker is null and due <= :now)
from rota_jobs
group by 1, 2, 3

-- name: finished_counts
-- The counters of finished jobs by queue, task and state, with a lower bound of their due times.
select queue, task, state, cast(sum(jobs) as bigint), min(oldest)
from rota_finished_counts
group by queue, task, state
having sum(jobs) > 0

-- fragment: count_differences
select queue, task, state, sum(jobs), min(oldest)
from (
    select queue, task, state, count(*) as jobs, min(due) as oldest from rota_history group by queue, task, state
    union all
    select queue, task, state, -jobs, oldest from rota_finished_counts
) as both_counts
group by queue, task, state
having sum(jobs) <> 0

-- name: miscounted
-- By how much the counters of finished jobs are too low, where they are wrong. This reads every finished job.
{count_differences}

-- name: begin_recount
-- Prepare for `recount`, in the same transaction.
delete from rota_finished_counts

-- name: recount
-- Make the counters of finished jobs exact.
insert into rota_finished_counts
{count_differences}

-- name: earliest_finished
-- The earliest due time by queue and task, among the jobs that first reached a final state.
select queue, task, min(due)
from (select queue, task, due from rota_history where {final_state} = :state order by finished_at limit :limit) as earliest
group by queue, task

-- name: scan
-- The next ids in descending order, each with whether its job matches. Failed and cancelled jobs have indexes of their own,
-- which are used unless succeeded jobs are wanted too.
select id, coalesce(matches and (:queue is null or queue = :queue) and (:task is null or task = :task), false)
from (
    select * from (
        select id, queue, task, true as matches
        from rota_jobs
        where :among_live and id < :before
          and (worker is null and state in :states or worker is not null and 'running' in :states)
          and (not :attempted or claim > excused)
        order by id desc
        limit :limit
    ) as live
    union all
    select * from (
        select id, queue, task, state in :states from rota_history where :among_finished and id < :before order by id desc limit :limit
    ) as finished
    union all
    select * from (
        select id, queue, task, true
        from rota_history
        where not :among_finished and 'failed' in :states and state = 'failed' and id < :before
        order by id desc
        limit :limit
    ) as failed
    union all
    select * from (
        select id, queue, task, true
        from rota_history
        where not :among_finished and 'cancelled' in :states and state = 'cancelled' and id < :before
        order by id desc
        limit :limit
    ) as cancelled
) as examined
order by id desc
limit :limit

-- name: scan_oldest
-- The same in ascending order.
select id, coalesce(matches and (:queue is null or queue = :queue) and (:task is null or task = :task), false)
from (
    select * from (
        select id, queue, task, true as matches
        from rota_jobs
        where :among_live and id > :before
          and (worker is null and state in :states or worker is not null and 'running' in :states)
          and (not :attempted or claim > excused)
        order by id
        limit :limit
    ) as live
    union all
    select * from (
        select id, queue, task, state in :states from rota_history where :among_finished and id > :before order by id limit :limit
    ) as finished
    union all
    select * from (
        select id, queue, task, true
        from rota_history
        where not :among_finished and 'failed' in :states and state = 'failed' and id > :before
        order by id
        limit :limit
    ) as failed
    union all
    select * from (
        select id, queue, task, true
        from rota_history
        where not :among_finished and 'cancelled' in :states and state = 'cancelled' and id > :before
        order by id
        limit :limit
    ) as cancelled
) as examined
order by id
limit :limit

-- name: retrying
-- The newest waiting jobs whose last attempt failed, like `failures`.
select id, task, queue, (select ended_at from rota_attempts where job = j.id and claim = j.claim),
       (select error_type from rota_attempts where job = j.id and claim = j.claim), coalesce(substr(reason, 1, :number), '')
from rota_jobs as j
where claim > excused and worker is null
  and (select error_type from rota_attempts where job = j.id and claim = j.claim) <> ''
order by id desc
limit :limit

-- name: error_types
-- The exception type of the last recorded attempt of each of these jobs.
select job, error_type
from rota_attempts as a
where job in :ids and claim = (select max(claim) from rota_attempts where job = a.job)

-- name: failures
-- The most recently failed jobs, each with the exception type of its last attempt and the start of its reason.
select id, task, queue, finished_at,
       coalesce((select error_type from rota_attempts where job = h.id order by claim desc limit 1), ''),
       coalesce(substr(reason, 1, :number), '')
from rota_history as h
where {final_state} = 'failed'
order by finished_at desc
limit :limit

-- name: held_jobs
-- The first jobs that a partition holds, in claim order.
select id from rota_jobs where state = 'held' and held_limit = :name and held_key = :key order by priority desc, due, id limit :limit

-- name: count_history
-- The number of rows in a series.
select count(*) from rota_metrics where series = :series

-- name: add_history
-- Write a row unless it exists, and return it if it was written.
insert into rota_metrics (series, position, data) values (:series, :position, :data) on conflict do nothing returning position

-- name: set_arguments
-- Replace the arguments of a job that did not succeed, unless someone else has changed them.
update rota_history set args = :args where id = :job_id and state <> 'succeeded' and args in (:expected, :args) returning id
