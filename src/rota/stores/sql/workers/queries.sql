-- The queries for workers and their leases.
--
-- A worker that is too old for the store is renamed to 'outdated:' and its id. So `substr(id, 1, 9)` is that prefix, and
-- `substr(id, 10)` is the original id, which the worker's jobs still have in their `worker` column.

-- name: suspend_outdated
-- Rename the workers that do not support this version, so that their claims find no registration. The rows keep their leases.
update rota_workers
set id = 'outdated:' || id, asleep = false, concurrency = 0, trouble = :trouble
where coalesce(supports, 0) < :needs and lease_until >= :now and substr(id, 1, 9) <> 'outdated:'
returning 1

-- name: expire_outdated
-- End the leases of the renamed workers that have no jobs.
update rota_workers
set lease_until = 0
where substr(id, 1, 9) = 'outdated:' and substr(id, 10) not in (select worker from rota_jobs where worker is not null)

-- name: restore_outdated
-- Give the renamed workers their ids back once their leases have expired, so that they are rescued like any dead worker.
update rota_workers set id = substr(id, 10) where substr(id, 1, 9) = 'outdated:' and lease_until <= :now

-- name: delete_outdated
-- Delete the renamed row of a worker that has left, unless it still has a job.
delete from rota_workers
where id = 'outdated:' || :worker
  and not exists (select 1 from rota_jobs where worker = substr(rota_workers.id, 10))

-- name: join
-- Register a worker. Adds nothing if its id exists.
insert into rota_workers (id, name, host, pid, queues, tasks, concurrency, lease, version, started_at, lease_until, trouble, limits,
                          supports, records_starts, excluded, task_versions, fault, retentions, takes_requests, quiet, queue_slots,
                          supervisor)
values (:id, :name, :host, :pid, :served, :tasks, :concurrency, :lease, :version, :now, :now + :lease, :trouble, :limits, :supports,
        :records_starts, :excluded, :task_versions, :fault, :retentions, :takes_requests, :quiet, :queue_slots, :supervisor)
on conflict do nothing
returning id

-- name: retire
-- Record that a worker serves no queue any more.
update rota_workers set queues = '[]' where id = :worker

-- name: ask_workers
-- Store a request for each of these workers that takes requests. A stored request to stop is never replaced by another kind.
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
       records_starts, excluded, task_versions, fault, retentions, takes_requests, request, quiet, queue_slots, supervisor
from rota_workers
order by started_at, id

-- name: heartbeat
-- Renew a worker's lease, if the worker is still registered, and return the request that is stored for it. A worker that was
-- renamed as outdated keeps its lease while it finishes its jobs.
update rota_workers set lease_until = :now + lease where id in (:worker, 'outdated:' || :worker) returning request

-- name: expire
-- End a worker's lease.
update rota_workers set lease_until = :now where id in (:worker, 'outdated:' || :worker) and lease_until > :now

-- name: running_claims
-- The current claim and cancellation flag of the jobs that a worker reports as running.
select id, claim, cancelling from rota_jobs where id in :ids and worker = :worker

-- name: lock_worker
-- Keep a worker from claiming until the transaction ends. Postgres overrides this query to lock the worker's row. SQLite needs
-- no row lock, because a write transaction already excludes all others.
select 1 from rota_workers where id = :worker

-- name: delete_workers
-- Delete those of these workers that have no jobs left, and return their ids. A worker may still have a few jobs, because
-- an open transaction is finishing them.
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
