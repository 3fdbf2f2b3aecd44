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
       nullif({row.halt}, false), nullif({row.listening}, false), {row.looks}, {row.ticket}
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

-- name: dump_partitions
-- The next partitions that have a last start or a cooldown.
select name, key, started_at, keep_until, closed_until, used
from rota_rooms
where (name, key) > (:name, :key) and (started_at is not null or closed_until is not null)
order by name, key
limit :limit
