-- Postgres's parts of the queries of lasting keys.

-- fragment: key_entries
select entry ->> 0 as task, entry ->> 1 as key, (entry ->> 2)::uuid as job, (entry ->> 3)::bigint as created_at,
       (entry ->> 4)::bigint as expires_at, entry ->> 5 as digest, nullif(entry ->> 6, '[]') as jobs,
       (entry ->> 7)::bigint as span
from jsonb_array_elements(:entries) as entry

-- fragment: key_of_entry
lateral (select * from rota_keys where task = e.task and key = e.key offset 0) as k

-- fragment: first_expired_keys
-- It skips those that an insert is taking.
ctid = any(array(select ctid from rota_keys where expires_at <= :now order by expires_at limit :limit for update skip locked))

-- fragment: request_has_job
exists (
    select from jsonb_array_elements_text(jobs::jsonb) as e (id)
    where (select 1 from rota_jobs as j where j.id = e.id::uuid) is not null
       or (select 1 from rota_history as h where h.id = e.id::uuid) is not null
    offset 0
)
