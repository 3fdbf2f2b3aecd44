-- Postgres's parts of the queries of lasting keys.

-- fragment: key_entries
select entry ->> 0 as task, entry ->> 1 as key, (entry ->> 2)::uuid as job, (entry ->> 3)::bigint as created_at,
       (entry ->> 4)::bigint as expires_at, (entry ->> 5)::bigint as span
from jsonb_array_elements(:entries) as entry

-- fragment: key_of_entry
lateral (select * from rota_keys where task = e.task and key = e.key offset 0) as k

-- name: prune_keys
-- Delete up to `limit` expired keys, and return how many. It skips those that an insert is taking.
with deleted as (
    delete from rota_keys
    where ctid = any(array(select ctid from rota_keys where expires_at <= :now order by expires_at limit :limit for update skip locked))
    returning 1
)
select count(*) from deleted
