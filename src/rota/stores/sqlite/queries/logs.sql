-- SQLite's parts of the queries of the logs of jobs.

-- fragment: log_entries
select json_extract(value, '$[0]') as job, json_extract(value, '$[1]') as claim, json_extract(value, '$[2]') as attempt,
       json_extract(value, '$[3]') as data
from json_each(:entries)

-- name: delete_attempts
-- Delete these jobs' attempt records and logs.
delete from rota_attempts where job in :ids;
delete from rota_logs where job in :ids
