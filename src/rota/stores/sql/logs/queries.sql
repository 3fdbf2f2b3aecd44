-- The queries of the logs of jobs. An entry is a `LogRow`: [job, claim, attempt, data].

-- fragment: log_is_current
-- Whether the worker has or had the last claim of the entry `e`. The job may have finished, or wait for its next attempt.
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
-- Keep only the last logs of these jobs.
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
-- A page of the jobs that have logs, each with whether it is gone.
select job, (select true from rota_jobs where id = e.job) is null and (select true from rota_history where id = e.job) is null
from rota_logs as e
where job > :before
order by job
limit :limit

-- name: delete_logs
-- Delete these jobs' logs.
delete from rota_logs where job in :ids
