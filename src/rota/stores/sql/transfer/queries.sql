-- The queries for transfers.
--
-- `{row.FIELD}` is a field of an exported job in `{each_job}`. `nullif(flag, false)` stores a flag as true or null.

-- name: dump
-- All fields of these jobs, and how many times in a row each was released because its task was unknown.
select {unfinished_columns}, looks from rota_jobs where id in :ids
union all
select {finished_columns}, 0 from rota_history where id in :ids

-- name: dump_starts
-- The recorded starts of these jobs that are still in force. `started` is the claim under which a job started. A start is in
-- force while that claim runs, or for good if the job runs at most once.
select id, started, at_most_once from rota_jobs where id in :ids and (at_most_once or (worker is not null and started = claim))

-- name: load_unfinished
-- Import unfinished jobs. A running job is stored as 'queued', because it is its `worker` that makes a job running.
insert into rota_jobs ({loaded_unfinished_columns}, state, held_limit, held_key, halt, listening, looks, ticket)
select {row.loaded_unfinished_columns}, case {row.state} when 'running' then 'queued' else {row.state} end, {held_by},
       nullif({row.halt}, false), nullif({row.listening}, false), {row.unknown_releases}, {row.ticket}
from {each_job}

-- name: load_finished
-- Import finished jobs.
insert into rota_history ({loaded_finished_columns}, halt, ticket)
select {row.loaded_finished_columns}, nullif({row.halt}, false), {row.ticket}
from {each_job}

-- name: load_start
-- Import the recorded start of a job. `:number` is the claim under which the job started.
update rota_jobs set started = :number, at_most_once = :at_most_once where id in :ids

-- name: dump_attempts
-- The attempts of these jobs that did not succeed, oldest first.
select job, {attempt_columns} from rota_attempts where job in :ids order by job, claim

-- fragment: imports_later_start
-- In `load_partitions`, whether the imported last start is later than the stored one.
excluded.started_at > coalesce(rota_rooms.started_at, -1)

-- name: dump_partitions
-- The next partitions that have a last start, a cooldown or a last pause.
select name, key, started_at, keep_until, closed_until, used, paused_at, paused_until, paused_by, unit_span
from rota_rooms
where (name, key) > (:name, :key) and (started_at is not null or closed_until is not null or paused_until is not null)
order by name, key
limit :limit

-- fragment: job_size
-- A job's approximate size, with its attempts and logs.
-- 500 and 200 are allowances for the other columns of a job and of an attempt.
500 + {length}(args) + coalesce({length}(progress), 0) + coalesce({length}(context), 0) + coalesce((
    select sum(200 + coalesce({length}(error_message), 0) + coalesce({length}(error_trace), 0))
    from rota_attempts
    where job = id
), 0)
+ coalesce((select sum({length}(data)) from rota_logs where job = id), 0)

-- name: dump_ids
-- The next job ids, with each job's approximate size.
select id, weight from (
    select * from (select id, {job_size} as weight from rota_jobs where id > {after_id} order by id limit :limit) as live
    union all
    select * from (
        select id, {job_size} + coalesce({length}(result), 0) from rota_history where id > {after_id} order by id limit :limit
    ) as finished
) as either
order by id
limit :limit
