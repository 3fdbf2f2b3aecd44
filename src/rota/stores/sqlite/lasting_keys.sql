-- SQLite's parts of the queries of lasting keys.

-- fragment: key_entries
select json_extract(value, '$[0]') as task, json_extract(value, '$[1]') as key, json_extract(value, '$[2]') as job,
       json_extract(value, '$[3]') as created_at, json_extract(value, '$[4]') as expires_at, json_extract(value, '$[5]') as span
from json_each(:entries)

-- fragment: key_of_entry
rota_keys as k on k.task = e.task and k.key = e.key

-- name: prune_keys
-- Delete up to `limit` expired keys, and return how many.
delete from rota_keys where (task, key) in (select task, key from rota_keys where expires_at <= :now limit :limit);
select changes()
