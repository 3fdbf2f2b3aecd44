-- The queries for unique keys.
--
-- A debounced job has its key in both `key` and `debounce_key`. Its first claim clears `key`, so that a later call inserts a
-- new job. A job with a `debounce_key` and no `key` has therefore been claimed.
--
-- In a condition, `|| ''` or `+ 0` after a column changes no value. It keeps the planner from using an index on that column. In
-- a result, `|| ''` or `+ 0` keeps the column converters of the caller's connection from applying, and turns a UUID into text.
--
-- `(select true from ...)` is like `exists`, but the planner cannot turn it into a join. It is null if there is no row, so
-- `(select true from ...) is null` is like `not exists`.

-- name: lock_debounced
-- Lock and return the job that has this unique key. If the new job `:job_id` is already stored, the insert was resent. The
-- query then finds nothing, because a resent insert must not replace a later call. The update takes the lock, and sets
-- `key_waiting`, which a debounced job must have.
--
-- The columns are: the id; whether the job counts as running; its creation time; its own due time; the limit and the key of the
-- partition that held and then requeued it, if any; its context, if it leads a full batch; and the current time. A job that may
-- have steps counts as running, because its steps belong to its present arguments.
update rota_jobs set key_waiting = true where {is_debounced} {returning_debounced}

-- name: try_lock_debounced
-- Like `lock_debounced`. On Postgres it does not wait for a lock.
update rota_jobs set key_waiting = true where {is_debounced} {returning_debounced}

-- fragment: is_debounced
key = :key and task = :task and (select true from rota_jobs where id = :job_id) is null

-- fragment: returning_debounced
returning id || '',
          worker is not null or (claim > 0 and waits is not null),
          created_at + 0,
          coalesce(not_before, due),
          case when state = 'queued' then held_limit end,
          held_key || '',
          case when leads then context end,
          :now

-- name: release_key
-- Take the unique keys away from these jobs.
update rota_jobs set key = null where id in :ids

-- name: replace_waiting
-- Overwrite a waiting job with a later call, and reset its attempts. A held job is requeued, as its limits may differ now. A
-- job that waits for other jobs (`waits > 0`) goes on waiting, and gets the new time in `not_before`. `:number` is the number
-- of calls that this write stands for.
update rota_jobs
set ({replaced_columns}) = (select {new.replaced_columns} from {each_job}),
    due = case when waits > 0 then due else :run_at end,
    not_before = case when waits > 0 then :run_at end,
    state = case when :run_at > :now or waits > 0 then 'scheduled' else 'queued' end,
    expires_at = :expires_at, max_due = :max_due,
    replaced = coalesce(replaced, 0) + :number, excused = claim, looks = 0, losses = 0, spared = null, reason = null,
    version = null, held_limit = null, held_key = null, leads = null, debounce_key = key
where id = :job_id

-- name: holder
-- The unfinished job of a task that has this unique key.
select id from rota_jobs where key = :key and task = :task

-- name: debounced_predecessor
-- The earlier unfinished job with the key of the debounced job `:job_id`, and whether that earlier job is running. The job
-- `:job_id` must be unclaimed and have no links, so that a resent insert finds nothing.
select id || '', worker is not null
from rota_jobs
where debounce_key = :key and task = :task and key is null
  and (select claim = 0 and waits is null from rota_jobs where id = :job_id)
order by created_at desc, id desc
limit 1

-- name: link_predecessor
-- Link the new job `:successor` to its predecessor `:job_id`. The link to a predecessor has the name '' and the number 0.
-- `promote` opens the link, so that the sender does not lock a running job.
insert into rota_links (job, name, n, parent, is_strict, output, stage) values (:successor, '', 0, :job_id, false, false, 'new')

-- name: debounced_successors
-- Those of these debounced jobs that wait to run again and have saved nothing. A job has saved nothing if it has no link with a
-- name. The second column is the later job that has the key now, or null.
select id, (select id from rota_jobs where key = j.debounce_key and task = j.task and debounce_key || '' = key)
from rota_jobs as j
where id in :ids and debounce_key || '' is not null and key is null and worker is null
  and (select true from rota_links where job = j.id and name > '' limit 1) is null

-- name: redirect_followers
-- Make the followers of a job wait for its successor instead. `n > 0` leaves out the links to a predecessor.
update rota_links set parent = :successor, stage = 'new' where parent = :job_id and n > 0 and stage || '' in ('new', 'open')

-- name: newest_debounced
-- Those of these debounced jobs that failed or were cancelled. Each comes with the newest job of its key, which may be the same
-- job.
select id, (
    select id from (
        select id, created_at from rota_jobs where debounce_key = h.debounce_key and task = h.task
        union all
        select id, created_at from rota_history where debounce_key = h.debounce_key and task = h.task
    ) as of_key
    order by created_at desc, id desc
    limit 1
)
from rota_history as h
where id in :ids and debounce_key || '' is not null and state || '' <> 'succeeded'

-- name: set_superseded_by
-- Record the successor of a job that was just cancelled.
update rota_history set superseded_by = :successor || '', outdated = true where id = :job_id

-- name: superseded
-- Those of these jobs that were superseded, each with its successor.
select id, superseded_by from rota_history where id in :ids and superseded_by is not null
