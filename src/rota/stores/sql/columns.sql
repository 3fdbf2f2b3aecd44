-- The column lists and expressions that the queries of every database share.
--
-- `{new.FIELD}` is a field of the `NewJob` that is being inserted.
--
-- queries.py generates lists of a job's columns. For example, `{unfinished_columns}` selects a row of rota_jobs as `rows.job`
-- reads it, and `{finished_columns}` selects a row of rota_history. A fragment named `LIST.FIELD` replaces one column of such a
-- list: `unfinished.state` takes the place of `state` in `{unfinished_columns}`.
--
-- `claim` counts a job's claims, and `excused` counts the claims that used no attempt. So `claim - excused` is the number of
-- attempts used. The column `looks` stores a job's `unknown_releases`.
--
-- `(select true from ...)` is like `exists`, but the planner cannot turn it into a join. It is null if there is no row, so
-- `(select true from ...) is null` is like `not exists`.
--
-- `(select :now)` lets Postgres evaluate the time once for the whole statement.

-- fragment: job_state
case when worker is null then state else 'running' end

-- fragment: unfinished.state
{job_state} as state

-- fragment: unfinished.args
{args}

-- fragment: unfinished.context
{context}

-- fragment: unfinished.held_by
case when state = 'held' then held_limit end

-- fragment: finished.args
{args}

-- fragment: finished.context
{context}

-- fragment: finished.result
{result}

-- fragment: attempt_columns
claim, attempt, worker, ended_at, outcome, took, error_type, error_message, error_trace, cause

-- fragment: rescue_columns
-- The fields of `transitions._Claim`.
id, task, queue, claim - excused, worker, max_attempts, cancelling, started = claim, at_most_once, losses,
coalesce(spared, 0)

-- fragment: new_due
coalesce({new.run_at}, :now + {new.delay})

-- fragment: new_state
case when coalesce({new.run_at} - :now, {new.delay}) > 0 then 'scheduled' else 'queued' end

-- fragment: insert_jobs
-- Inserts the new jobs. A debounced job, which has `replace`, also gets a count of replacements and a `debounce_key`.
insert into rota_jobs ({given_columns}, due, state, created_at, expires_at, replaced, max_due, debounce_key)
select {new.given_columns}, {new_due}, {new_state}, :now, coalesce({new.expires_at}, {new.expires} + {new_due}),
       case when {new.replace} then 0 end, :now + {new.max_delay}, case when {new.replace} then {new.key} end
from {each_job}

-- fragment: plain_columns
-- What is stored of a new job that has no key and does not expire.
id, task, queue, args, priority, due, state, max_attempts, key_waiting, created_at, context

-- fragment: given_delay
-- The time from now until `given_due`.
coalesce(:run_at - :now, :delay)

-- fragment: given_state
-- The state of a new job with the parameters `:run_at` and `:delay`.
case when {given_delay} > 0 then 'scheduled' else 'queued' end

-- fragment: given_due
-- The due time that the parameters `:run_at` and `:delay` stand for.
coalesce(:run_at, :now + :delay)

-- fragment: insert_one
insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, key, key_waiting, created_at, context)
select :job_id, :task, :queue, :args, :priority, {given_due},
       {given_state}, :max_attempts, :key, :key_waiting, :now,
       :context
where not exists (select 1 from rota_history where id = :job_id)
on conflict do nothing

-- fragment: set_claimed
-- The assignments that claim a job. A unique key that holds only while the job waits is released.
worker = :worker, claim = claim + 1, claimed_at = (select :now), key = case when key_waiting then null else key end

-- fragment: own_due
-- The due time that a job would have if it did not wait for other jobs.
-- A job that waits for other jobs or for a signal can be due `:never`. `not_before` then has its own due time.
case when (waits > 0 or listening) and due = :never then coalesce(not_before, created_at) else due end

-- fragment: is_halted
-- Whether a finished job holds up its sequence.
halt and state = 'failed'

-- fragment: requeue_finished
-- Copies finished jobs back to rota_jobs for a retry. `excused` is set to `claim`, so that a job has used no attempt.
--
-- A halted job returns to its place in its sequence, where the link from its successor is still open.
--
-- A debounced job takes its key again. A debounced job is left out if another job of that key is unfinished, or if a later call
-- has made its arguments stale (`outdated`). Among debounced jobs of one key, the newest is inserted first and so gets the key.
insert into rota_jobs ({requeued_columns}, due, state, created_at, claim, excused, reason, version, sequence, ticket, awaited,
                       key, debounce_key)
select {requeued_columns}, :now, 'queued', created_at, claim, claim, reason, version, case when {is_halted} then sequence end,
       case when {is_halted} then ticket end, case when {is_halted} then true end, coalesce(key, debounce_key), debounce_key
from rota_history as h
where id in :ids and outdated is not true
  and (debounce_key is null or (select true from rota_jobs where debounce_key = h.debounce_key and task = h.task limit 1) is null)
order by case when debounce_key is not null then created_at end desc, id
on conflict do nothing

-- fragment: history_columns
-- What is stored of a job that finishes: first the columns for `copied_values`, and then six columns that describe its end.
{kept_columns}, ticket, state, due, finished_at, took, result, reason

-- fragment: unless_twin
-- Ends an insert into `rota_history` or `rota_attempts`. On Postgres, an insert without `resent` can have stored a job again
-- while it finished. The records of the first job stay, and such a twin ends like a job whose claim was lost.
on conflict do nothing

-- fragment: copied_values
-- The values that the unfinished job `j` keeps when it finishes.
{j.kept_columns}, j.ticket
