-- SQLite's queries for claims of plain jobs.

-- fragment: first_jobs
-- The jobs that the claim would take.
select task, queue, priority, fair, held_limit from rota_jobs where rowid in :rowids

-- fragment: fills_claim
-- Whether the claim has found as many jobs as it asked for.
json_array_length(:rowids) = :limit

-- name: plain_claim_status
-- Whether the jobs with these row ids must be left to `admit`, and the time until a partition gains capacity.
select {needs_admit}, ({next_opening}) - :now
