-- SQLite's parts of the queries of lasting keys.

-- fragment: key_entries
select json_extract(value, '$[0]') as task, json_extract(value, '$[1]') as key, json_extract(value, '$[2]') as job,
       json_extract(value, '$[3]') as created_at, json_extract(value, '$[4]') as expires_at, json_extract(value, '$[5]') as digest,
       nullif(json_extract(value, '$[6]'), '[]') as jobs, json_extract(value, '$[7]') as span
from json_each(:entries)

-- fragment: join_key_of_entry
cross join rota_keys as k on k.task = e.task and k.key = e.key

-- fragment: first_expired_keys
(task, key) in (select task, key from rota_keys where expires_at <= :now limit :limit)

-- fragment: request_has_job
-- Whether one of the jobs of a request's key is still stored.
exists (
    select 1 from json_each(jobs) as e
    where exists (select 1 from rota_jobs as j where j.id = e.value) or exists (select 1 from rota_history as h where h.id = e.value)
)

-- name: lock_holder
-- The same as `holder`. No lock is needed: the preceding insert took the write lock, so no job is claimed until the commit.
select id || '' from rota_jobs where key = :key and task = :task

-- name: try_lock_holder
-- The same as `lock_holder`.
select id || '' from rota_jobs where key = :key and task = :task

-- name: holder
-- The unfinished job of a task that has this unique key. The id is an expression, so that column converters on the caller's
-- connection do not apply to it.
select id || '' from rota_jobs where key = :key and task = :task
