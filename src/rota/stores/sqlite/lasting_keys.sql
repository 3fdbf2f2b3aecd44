-- SQLite's parts of the queries of lasting keys.

-- fragment: key_entries
select json_extract(value, '$[0]') as task, json_extract(value, '$[1]') as key, json_extract(value, '$[2]') as job,
       json_extract(value, '$[3]') as created_at, json_extract(value, '$[4]') as expires_at, json_extract(value, '$[5]') as digest,
       nullif(json_extract(value, '$[6]'), '[]') as jobs, json_extract(value, '$[7]') as span
from json_each(:entries)

-- fragment: key_of_entry
rota_keys as k on k.task = e.task and k.key = e.key

-- fragment: first_expired_keys
(task, key) in (select task, key from rota_keys where expires_at <= :now limit :limit)

-- fragment: request_has_job
exists (
    select 1 from json_each(jobs) as e
    where exists (select 1 from rota_jobs as j where j.id = e.value) or exists (select 1 from rota_history as h where h.id = e.value)
)
