-- Postgres's parts of the queries of the logs of jobs.

-- fragment: log_entries
select (entry ->> 0)::uuid as job, (entry ->> 1)::integer as claim, (entry ->> 2)::integer as attempt, entry ->> 3 as data
from jsonb_array_elements(:entries) as entry

-- name: delete_attempts
-- Delete these jobs' attempt records and logs.
with deleted_logs as (delete from rota_logs where job in :ids)
delete from rota_attempts where job in :ids
