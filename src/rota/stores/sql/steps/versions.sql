-- The named queries for the versions of jobs.

-- name: pin_version
-- Give a running job a version unless it has one, and return its version. `:number` is the number of the claim.
update rota_jobs set version = coalesce(version, :job_version) where id in :ids and {is_own_claim}
returning version

-- name: job_version
-- A job's version.
select version from rota_jobs where id in :ids
union all
select version from rota_history where id in :ids

-- name: forget_versions
-- Clear the version of each of these jobs that has no steps. A step is a link with a `position`, and `(select true ...) is
-- null` is like `not exists`.
update rota_jobs set version = null
where id in :ids and version is not null
  and (select true from rota_links where job = rota_jobs.id and position is not null limit 1) is null

-- name: version_counts
-- The waiting jobs with a version above 1, by queue, task and version: their number, earliest due time and lowest id.
select queue, task, version, count(*), min(due), min(cast(id as text))
from rota_jobs
where version > 1 and worker is null
group by queue, task, version
