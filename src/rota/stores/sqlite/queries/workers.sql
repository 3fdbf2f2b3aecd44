-- SQLite's queries for workers and their leases.

-- name: record_starts
-- Record the starts of running jobs, if their claim is current: [claim, at most once] by id. A job that runs at most once keeps
-- its earlier start. Returns the claim under which each job started.
update rota_jobs
set started = case when at_most_once then started else rota_jobs.claim end, at_most_once = at_most_once or entry.once
from (
    select key as id, json_extract(value, '$[0]') as claim, json_extract(value, '$[1]') as once from json_each(:entries)
) as entry
where rota_jobs.id = entry.id and worker = :worker and rota_jobs.claim = entry.claim
returning id, claim, started

-- name: worker_exists
-- Whether a worker is registered.
select 1 from rota_workers where id = :worker
