-- The named queries that save the steps of a job, on Rota's connection or the caller's.

-- fragment: steps_mark
-- The assignments that mark a job as having steps. It has started, so it no longer expires.
waits = coalesce(waits, 0), expires_at = null

-- fragment: needs_steps_mark
-- Whether a job is one of these, has this claim, and lacks that mark.
id in :ids and worker = :worker and claim = :number and (waits is null or expires_at is not null)

-- name: mark_steps
-- Make a running job's links end with it. It has started, so it no longer expires.
update rota_jobs set {steps_mark}
where {needs_steps_mark}

-- name: mark_links
-- Like `mark_steps`, for links that may be added while the task's transaction is open.
update rota_jobs set {steps_mark}
where {needs_steps_mark}

-- name: holds_claim
-- Whether this claim is current. It takes no lock, which would last as long as the caller's transaction.
select 1 from rota_jobs where id in :ids and worker = :worker and claim = :number

-- name: reset_attempts
-- Count a job's running attempt as its first.
update rota_jobs set excused = claim - 1, losses = 0, spared = null where id in :ids and worker = :worker and claim = :number

-- name: has_written
-- Whether the transaction may have written anything.
select 1

-- name: server_start
-- When the server was started, if there is one.
select 0
