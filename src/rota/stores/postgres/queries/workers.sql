-- Postgres's queries for workers and their leases.

-- fragment: start_entry.claim
-- The fields of a job's entry in `record_starts`.
({entry_of_job} ->> 0)::integer

-- fragment: start_entry.at_most_once
({entry_of_job} ->> 1)::boolean

-- name: record_starts
-- Record the starts of running jobs, if their claim is current. `entries` has [claim, at most once] by job id.
-- If the column `at_most_once` is already true, the job has started before, and that earlier start is kept.
-- Returns each job's id, its current claim, and the claim under which it started.
update rota_jobs
set started = case when at_most_once then started else claim end,
    at_most_once = at_most_once or {start_entry.at_most_once}
where id in :ids and worker = :worker and claim = {start_entry.claim}
returning id, claim, started

-- name: expired_workers
-- The workers whose lease has expired, locked so that they can neither claim nor renew it during the rescue.
select id, name, records_starts from rota_workers where lease_until <= :now order by id for update skip locked

-- name: reset_role
-- Act as the login user for the rest of this transaction: an assumed role may not terminate that user's connections.
select set_config('role', 'none', true)

-- name: terminate_stalled
-- Terminate this user's connections that run a query with this marker, hold row locks, and have waited for their client for
-- longer than `timeout`.
select pid, pg_terminate_backend(pid)
from pg_stat_activity
where datname = current_database() and usename = session_user and starts_with(query, :mark)
  and backend_xid is not null and wait_event_type = 'Client' and state_change < now() - :timeout::interval

-- name: lock_worker
-- Keep a worker from claiming until the transaction ends.
select 1 from rota_workers where id = :worker for update

-- name: claimed_by
-- Up to `limit` jobs of these workers, except those that a task's own transaction is finishing. This scans all unfinished jobs:
-- an index on the worker would slow every claim, and workers rarely die.
select {rescue_columns} from rota_jobs where worker in :workers order by id
limit :limit
for update skip locked

-- name: untracked_claims
-- A worker's jobs that are not in `:ids`. No task function is running the selected jobs, so they are never locked for long.
select {rescue_columns} from rota_jobs where worker = :worker and not (id in :ids) order by id
for update

-- name: worker_exists
-- Whether a worker is registered. Its row is locked, so that this transaction and a rescue cannot overlap.
select 1 from rota_workers where id = :worker for key share
