-- Postgres's parts of the queries of lasting keys.
--
-- `offset 0` keeps the planner from flattening a subquery into a join, so that each lookup is one index scan.

-- fragment: key_entries
select entry ->> 0 as task, entry ->> 1 as key, (entry ->> 2)::uuid as job, (entry ->> 3)::bigint as created_at,
       (entry ->> 4)::bigint as expires_at, entry ->> 5 as digest, nullif(entry ->> 6, '[]') as jobs,
       (entry ->> 7)::bigint as span
from jsonb_array_elements(:entries) as entry

-- fragment: join_key_of_entry
cross join lateral (select * from rota_keys where task = e.task and key = e.key offset 0) as k

-- fragment: first_expired_keys
-- Selects the first `limit` expired keys, except the keys that an insert has locked in order to take them.
ctid = any(array(select ctid from rota_keys where expires_at <= :now order by expires_at limit :limit for update skip locked))

-- fragment: request_has_job
-- Whether one of the `jobs` that a key's row lists still exists, finished or not.
exists (
    select from jsonb_array_elements_text(jobs::jsonb) as e (id)
    where (select 1 from rota_jobs as j where j.id = e.id::uuid) is not null
       or (select 1 from rota_history as h where h.id = e.id::uuid) is not null
    offset 0
)

-- name: lock_holder
-- Like `holder`, but also keep a waiting job from being claimed until the transaction ends. `for key share` is the weakest row
-- lock: claims skip a row that has it, and any number of transactions can share it. A running job is not locked, because its
-- worker would have to wait in order to finish the job. The notification is sent even if no worker is idle: a worker that is
-- busy now may skip the locked job, and be idle by the commit.
with waiting as (select id from rota_jobs where key = :key and task = :task and worker is null for key share)
{waiting_or_running_holder}

-- name: try_lock_holder
-- Like `lock_holder`, but find nothing if it might have to wait for the lock.
with waiting as (
    select id from rota_jobs
    where key = :key and task = :task and worker is null and {was_unlocked_at_snapshot}
    for key share skip locked
)
{waiting_or_running_holder}

-- fragment: waiting_or_running_holder
select id, case when :notifies then pg_notify(:channel, '')::text else '' end from waiting
union all
select id, '' from rota_jobs where key = :key and task = :task and worker is not null

-- name: try_lock_debounced
-- Like `lock_debounced`, but return a row of nulls if another transaction has locked the job.
with locked as (
    update rota_jobs
    set key_waiting = true
    where id = any(array(
        select id from rota_jobs where {is_debounced} and {was_unlocked_at_snapshot} for no key update skip locked
    ))
    {returning_debounced}
)
select locked.* from rota_jobs left join locked on true where {is_debounced}

-- fragment: was_unlocked_at_snapshot
-- `skip locked` alone would lock a job whose claim has committed since this query's snapshot. The row's `xmax` is then that
-- claim's id, which is neither the id of the row's writer nor older than every transaction that the snapshot hides.
(xmax = xmin or age(xmax) > age(pg_snapshot_xmin(pg_current_snapshot())::xid))
