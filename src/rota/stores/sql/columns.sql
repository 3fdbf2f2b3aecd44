-- The column lists and expressions that the queries of every database share.

-- fragment: job_state
case when worker is null then state else 'running' end

-- fragment: unfinished_columns
-- A row of rota_jobs as `rows.job` reads it.
id, task, queue, {job_state} as state, priority, due, created_at, claim, excused, max_attempts, {args}, key, worker, claimed_at,
cast(null as bigint) as finished_at, cast(null as bigint) as took, cast(null as text) as result, reason, progress, cancelling,
case when state = 'held' then held_limit end, case when state = 'held' then held_key end, key_waiting, {context}, expires_at,
replaced, max_due, waits, not_before, sequence, halt, listening, fair, version, cast(null as text) as cancelled_by

-- fragment: finished_columns
-- The same for a row of rota_history.
id, task, queue, state, priority, due, created_at, claim, excused, max_attempts, {args}, key, worker, claimed_at,
finished_at, took, {result}, reason, progress, false as cancelling, null, null, key_waiting, {context}, cast(null as bigint),
cast(null as integer), cast(null as bigint), cast(null as integer), cast(null as bigint), sequence, halt, false, fair, version,
cancelled_by

-- fragment: attempt_columns
claim, attempt, worker, ended_at, outcome, took, error_type, error_message, error_trace, cause

-- fragment: rescue_columns
id, task, queue, claim - excused, worker, max_attempts, cancelling, started = claim, at_most_once, losses,
coalesce(spared, 0)

-- fragment: new_due
coalesce({new.run_at}, :now + {new.delay})

-- fragment: new_state
case when coalesce({new.run_at} - :now, {new.delay}) > 0 then 'scheduled' else 'queued' end

-- fragment: insert_jobs
insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, key, key_waiting, created_at, context,
                       expires_at, replaced, max_due, fair)
select {new.id}, {new.task}, {new.queue}, {new.args}, {new.priority}, {new_due}, {new_state}, {new.max_attempts}, {new.key},
       {new.key_waiting}, :now, {new.context}, coalesce({new.expires_at}, {new.expires} + {new_due}),
       case when {new.replace} then 0 end, :now + {new.max_delay}, {new.fair}
from {each_job}

-- fragment: plain_columns
-- What is stored of a new job that has no key and does not expire.
id, task, queue, args, priority, due, state, max_attempts, key_waiting, created_at, context

-- fragment: insert_one
insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, key, key_waiting, created_at, context)
select :job_id, :task, :queue, :args, :priority, coalesce(:run_at, :now + :delay),
       case when coalesce(:run_at - :now, :delay) > 0 then 'scheduled' else 'queued' end, :max_attempts, :key, :key_waiting, :now,
       :context
where not exists (select 1 from rota_history where id = :job_id)
on conflict do nothing

-- fragment: set_claimed
worker = :worker, claim = claim + 1, claimed_at = (select :now), key = case when key_waiting then null else key end

-- fragment: insert_finished
-- Copies the job `j` to the table of finished jobs. Its state, due time, finish time, duration, result and reason must follow.
insert into rota_history (id, task, queue, priority, created_at, claim, excused, max_attempts, args, key, key_waiting, worker,
                          claimed_at, progress, context, halt, ticket, fair, version, state, due, finished_at, took, result, reason)
select j.id, j.task, j.queue, j.priority, j.created_at, j.claim, j.excused, j.max_attempts, j.args, j.key, j.key_waiting, j.worker,
       j.claimed_at, j.progress, j.context, j.halt, j.ticket, j.fair, j.version,

-- fragment: own_due
-- The due time that a job would have if it did not wait for other jobs.
case when (waits > 0 or listening) and due = :never then coalesce(not_before, created_at) else due end

-- fragment: is_halted
-- Whether a finished job holds up its sequence.
halt and state = 'failed'

-- fragment: requeue_finished
-- A halted job returns to its place, where its successor's link is still open.
insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, key, key_waiting, created_at, claim,
                       excused, reason, context, fair, version, halt, sequence, ticket, awaited)
select id, task, queue, args, priority, :now, 'queued', max_attempts, key, key_waiting, created_at, claim, claim, reason, context,
       fair, version, halt, case when {is_halted} then sequence end,
       case when {is_halted} then ticket end, case when {is_halted} then true end
from rota_history
where id in :ids
on conflict do nothing
