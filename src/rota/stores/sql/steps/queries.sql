-- The named queries that save the steps of a job, on Rota's connection or the caller's.
--
-- `:number` is the number of the claim. A job whose `waits` is not null is marked as having links, and the trigger deals with
-- those links when the job ends.

-- fragment: steps_mark
-- The assignments that mark a job as having steps. Such a job has started, so it no longer expires.
waits = coalesce(waits, 0), expires_at = null

-- fragment: needs_steps_mark
-- Whether a job is one of `:ids`, has this claim, and lacks the mark that `steps_mark` sets.
id in :ids and {is_own_claim} and (waits is null or expires_at is not null)

-- name: mark_steps
-- Mark a running job as having steps.
update rota_jobs set {steps_mark}
where {needs_steps_mark}

-- name: mark_links
-- Like `mark_steps`, for links that may be added while the task's transaction is open. Postgres overrides this query.
update rota_jobs set {steps_mark}
where {needs_steps_mark}

-- fragment: new_steps
-- The steps of `claimed_steps` that are not stored yet, and whose known link, if they name one, has succeeded. `:entries` has
-- an array for each job id: [worker, claim, name, result, the known link's name, the known link's number, started_at, took].
select s.id, s.name, s.result, s.step_started_at, s.step_took
from ({claimed_steps}) as s
where (select true from rota_links where job = s.id and name = s.name and n = 0) is null
  and (s.known_name is null
       or (select outcome from rota_links where job = s.id and name = s.known_name and n = s.known_n) = 'succeeded')

-- fragment: insert_new_steps
-- Like `insert_step`, for each of `new_steps`.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, step_started_at, step_took, position)
select step.id, step.name, 0, false, false, 'counted', 'succeeded', step.result, step_started_at, step_took, 1 + coalesce(
    (select position from rota_links where job = step.id and position is not null order by position desc limit 1), 0
)
from ({new_steps}) as step

-- name: restore_claims
-- Undo `hide_diverged_claims` in the same transaction, and return the jobs.
update rota_jobs set claim = -claim where id in :ids and claim < 0
returning id

-- name: holds_claim
-- Whether this claim is current. The query takes no lock, because a lock would last as long as the caller's transaction.
select 1 from rota_jobs where id in :ids and {is_own_claim}

-- name: reset_attempts
-- Count a job's running attempt as its first, by excusing all earlier claims.
update rota_jobs set excused = claim - 1, losses = 0, spared = null where id in :ids and {is_own_claim}

-- name: has_written
-- Returns a row if the transaction may have written anything. This default assumes that it has.
select 1

-- name: server_start
-- When the database server was started. This default is for a database without a server.
select 0

-- name: small_links
-- The job's links at `:positions` whose results have at most `:max_bytes`. A position is a name and a number.
select {link_columns}
from rota_links
where job = :job_id and (name, n) in ({listed_positions}) and coalesce({result_bytes}, 0) <= :max_bytes
