-- The queries of the logs of jobs. An entry is a `LogRow`: [job, claim, attempt, data].
--
-- `(select true from ...)` is like `exists`, but the planner cannot turn it into a join. It is null if there is no row, so
-- `(select true from ...) is null` is like `not exists`.
--
-- `where true` lets SQLite parse an `on conflict` that follows a `select`.

-- fragment: log_is_current
-- Whether the entry `e` belongs to its job's latest claim, and no other worker has the job. The job may be running, have
-- finished, or wait for its next attempt.
(
    (select true from rota_jobs where id = e.job and (worker = :worker or worker is null) and claim = e.claim) is not null
    or (select true from rota_history where id = e.job and worker = :worker and claim = e.claim) is not null
)

-- name: save_logs
-- Add or replace the logs of current claims.
insert into rota_logs (job, claim, attempt, data)
select job, claim, attempt, data from ({log_entries}) as e where {log_is_current}
on conflict (job, claim) do update set attempt = excluded.attempt, data = excluded.data

-- name: discard_log
-- Delete the log of a current claim.
delete from rota_logs as e where job = :job_id and claim = :number and {log_is_current}

-- name: trim_logs
-- Keep only the last `:limit` logs of each of these jobs. The subquery finds the newest log that is too old to keep.
delete from rota_logs as e
where job in :ids and claim <= (select claim from rota_logs where job = e.job order by claim desc limit 1 offset :limit)

-- name: logs
-- The logs of these jobs, oldest first.
select job, claim, attempt, data from rota_logs where job in :ids order by job, claim

-- name: load_logs
-- Import logs.
insert into rota_logs (job, claim, attempt, data)
select job, claim, attempt, data from ({log_entries}) as e where true
on conflict (job, claim) do update set attempt = excluded.attempt, data = excluded.data

-- name: logged_jobs
-- A page of the jobs that have logs, after the id `:before`. Each row also has whether the job no longer exists.
select job, (select true from rota_jobs where id = e.job) is null and (select true from rota_history where id = e.job) is null
from rota_logs as e
where job > :before
order by job
limit :limit

-- name: delete_logs
-- Delete these jobs' logs.
delete from rota_logs where job in :ids
