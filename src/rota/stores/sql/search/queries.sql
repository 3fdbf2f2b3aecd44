-- The queries for finding and counting jobs.
--
-- `:among_live` is true if unfinished jobs are wanted. In `find` and `scan_owned`, `:among_finished` is true if any finished
-- jobs are wanted. In the other scans it is true only if succeeded jobs are wanted, because those scans can read failed and
-- cancelled jobs from indexes of their own.
--
-- `:before` is the id at which the previous page ended, even in a scan in ascending order.
--
-- `{final_state}` is a finished job's state, in the form that the database's index has.
--
-- `claim` counts a job's claims, and `excused` counts the claims that used no attempt. So `claim - excused` is the number of
-- attempts used.

-- fragment: matches_key
-- Whether a job has the key of a filter, if the filter has one.
(:key is null or key = :key)

-- name: find
-- The newest jobs that match a filter. Each half reads its table in descending id order, and is skipped if it cannot match.
select * from (
    select * from (
        select {unfinished_columns}
        from rota_jobs
        where :among_live and {job_state} in :states and {matches_key} and {job_filter}
        order by id desc
        limit :limit
    ) as live
    union all
    select * from (
        select {finished_columns}
        from rota_history
        where :among_finished and state in :states and {matches_key} and {job_filter}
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
where state = 'failed' and {matches_key} and {job_filter}
order by id desc
limit :limit

-- name: find_key
-- The newest jobs with a unique key, read from the key indexes. Once a debounced job has been claimed, its key is only in
-- `debounce_key`.
select * from (
    select {unfinished_columns} from rota_jobs where key = :key
    union all
    select {unfinished_columns} from rota_jobs where debounce_key = :key and key is null
    union all
    select {finished_columns} from rota_history where key = :key
    union all
    select {finished_columns} from rota_history where debounce_key = :key and key is null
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

-- name: miscounted
-- The counters of finished jobs that are wrong, each with the amount by which it is too low. This reads every finished job.
{count_differences}

-- name: begin_recount
-- Delete the counters of finished jobs. `recount` must follow in the same transaction.
delete from rota_finished_counts

-- name: recount
-- Make the counters of finished jobs exact.
insert into rota_finished_counts
{count_differences}

-- name: earliest_finished
-- The earliest due time by queue and task, among the first `:limit` jobs that finished in this state.
select queue, task, min(due)
from (select queue, task, due from rota_history where {final_state} = :state order by finished_at limit :limit) as earliest
group by queue, task

-- fragment: searched_values
-- The nine values of the job `j` in which a search looks. Each database joins them into `job_text`.
id, task, queue, coalesce(key, debounce_key), sequence, args, context, reason,
case when reason is not null then (select error_type from rota_attempts where job = j.id order by claim desc limit 1) end

-- fragment: may_match
-- Whether the job `j` matches `:queue` and `:task`, and passes a `TextFilter` if there is one. `:first`, `:second` and `:third`
-- are the filter's patterns. `like` is the quickest test, so `:loose`, a loose form of the first pattern, is tried first.
-- With `:keeps_escaped`, a job also passes if its JSON has a Unicode escape, which may hide a letter from the patterns.
--
-- The `case` makes the expression a condition. Outside a condition, SQLite would evaluate every operand of `and` and `or`.
case when {matches_queue_and_task} and (
    :first is null
    or {job_text} like :loose escape '!' and {job_text} {has_pattern} :first
       and (:second is null or {job_text} {has_pattern} :second) and (:third is null or {job_text} {has_pattern} :third)
    or :keeps_escaped and {has_escape}
) then true else false end

-- name: scan
-- The next ids in descending order, each with whether its job matches.
{scan_newest}

-- name: scan_oldest
-- Like `scan`, in ascending order.
{scan_oldest}

-- name: scan_text
-- Like `scan`, summed up in one row: the number of jobs examined, the lowest and the highest of their ids, and the ids of the
-- jobs that match.
select {scan_summary} from ({scan_newest}) as step

-- name: scan_text_oldest
-- Like `scan_text`, in ascending order.
select {scan_summary} from ({scan_oldest}) as step

-- fragment: is_wanted_unfinished
-- Whether an unfinished job is in one of `:states` and, if `:attempted` is set, has been attempted.
(worker is null and state in :states or worker is not null and 'running' in :states)
  and (not :attempted or {is_attempted})

-- fragment: older_unfinished
-- Each database merges the four `older_` queries into `scan_newest`. If succeeded jobs are wanted, `older_finished` reads all
-- finished jobs. Otherwise `older_failed` and `older_cancelled` read failed and cancelled jobs from their own indexes.
select id, {may_match} as matches
from rota_jobs as j
where :among_live and id < :before and {is_wanted_unfinished}

-- fragment: older_finished
select id, state in :states and {may_match} from rota_history as j where :among_finished and id < :before

-- fragment: older_failed
select id, {may_match}
from rota_history as j
where not :among_finished and 'failed' in :states and state = 'failed' and id < :before

-- fragment: older_cancelled
select id, {may_match}
from rota_history as j
where not :among_finished and 'cancelled' in :states and state = 'cancelled' and id < :before

-- fragment: newer_unfinished
-- The four `newer_` queries mirror the `older_` queries, for `scan_oldest`.
select id, {may_match} as matches
from rota_jobs as j
where :among_live and id > :before and {is_wanted_unfinished}

-- fragment: newer_finished
select id, state in :states and {may_match} from rota_history as j where :among_finished and id > :before

-- fragment: newer_failed
select id, {may_match}
from rota_history as j
where not :among_finished and 'failed' in :states and state = 'failed' and id > :before

-- fragment: newer_cancelled
select id, {may_match}
from rota_history as j
where not :among_finished and 'cancelled' in :states and state = 'cancelled' and id > :before

-- name: scan_scheduled
-- The due times and ids of the next scheduled jobs, each with whether the job matches `:queue` and `:task`. The previous page
-- ended at the due time `:run_at` and the id `:before`.
select due, id, {matches_queue_and_task}
from rota_jobs
where state = 'scheduled' and worker is null and due >= :run_at and (due > :run_at or id > :before)
order by due, id
limit :limit

-- name: scan_owned
-- The ids of an owner's newest jobs that match a filter, read from the owner indexes.
select id from (
    select * from (
        select id
        from rota_jobs
        where :among_live and {job_state} in :states and {is_owned_match}
        order by {owned_order}
        limit :limit
    ) as live
    union all
    select * from (
        select id
        from rota_history
        where :among_finished and state in :states and {is_owned_match}
        order by {owned_order}
        limit :limit
    ) as finished
) as either
order by id desc
limit :limit

-- fragment: is_attempted
-- Whether the job `j` has used an attempt, or waits for the next attempt of one of its steps. A failed step that is to be
-- retried leaves a snooze with a reason.
(claim > excused or reason is not null and (select outcome from rota_attempts where job = j.id and claim = j.claim) = 'snoozed')

-- fragment: last_error_type
-- The error type of the attempt of the last claim of the job `j`.
(select error_type from rota_attempts where job = j.id and claim = j.claim)

-- fragment: is_retrying
-- Whether the job `j` waits after a failed attempt. Such an attempt leaves a reason, and the test for a reason lets the planner
-- use the index rota_jobs_begun.
reason is not null and worker is null and {is_attempted}
and {last_error_type} <> ''

-- fragment: retrying_values
-- The fields of `FailedJob` for the waiting job `j`. The reason is cut to `:number` characters.
id, task, queue, (select ended_at from rota_attempts where job = j.id and claim = j.claim),
{last_error_type}, coalesce(substr(reason, 1, :number), '')

-- name: retrying
-- The newest waiting jobs whose last attempt failed, each with that attempt's exception type and the start of the job's reason.
select {retrying_values} from rota_jobs as j where {is_retrying} order by id desc limit :limit

-- name: retrying_of
-- Like `retrying`, with up to `:limit` jobs for each of these tasks.
select {retrying_values}
from rota_jobs as j
where id in (
    select id
    from (
        select id, row_number() over (partition by task order by id desc) as ordinal
        from rota_jobs as j
        where task in :names and (:queue is null or queue = :queue) and {is_retrying}
    ) as ranked
    where ordinal <= :limit
)
order by id desc

-- fragment: is_last_attempt
-- Whether the attempt `a` is the last one of its job.
claim = (select max(claim) from rota_attempts where job = a.job)

-- name: failure_times
-- When the last recorded attempt of each of these jobs ended.
select job, ended_at
from rota_attempts as a
where job in :ids and {is_last_attempt}

-- name: error_types
-- The exception type of the last recorded attempt of each of these jobs.
select job, error_type
from rota_attempts as a
where job in :ids and {is_last_attempt}

-- fragment: failure_values
-- The fields of `FailedJob` for the failed job `h`. The reason is cut to `:number` characters.
id, task, queue, finished_at, coalesce((select error_type from rota_attempts where job = h.id order by claim desc limit 1), ''),
coalesce(substr(reason, 1, :number), '')

-- name: failures
-- The most recently failed jobs, each with the exception type of its last attempt and the start of its reason.
select {failure_values} from rota_history as h where {final_state} = 'failed' order by finished_at desc limit :limit

-- name: failures_of
-- Like `failures`, with up to `:limit` jobs for each of these tasks.
select {failure_values}
from rota_history as h
where id in (
    select id
    from (
        select id, row_number() over (partition by task order by finished_at desc) as ordinal
        from rota_history
        where state = 'failed' and task in :names and (:queue is null or queue = :queue)
    ) as ranked
    where ordinal <= :limit
)
order by finished_at desc

-- name: throughput
-- How many jobs finished in the last `span`, by queue, worker and final state. Further rows, with a null worker and state, have
-- the number of jobs that were enqueued in that time, by queue.
select queue, worker, state, count(*)
from rota_history
where {final_state} in ('succeeded', 'failed', 'cancelled') and finished_at > :now - :span
group by 1, 2, 3
union all
select queue, null, null, count(*)
from (
    select queue from rota_jobs where {is_recent}
    union all
    select queue from rota_history where {is_recent}
) as new
group by 1
