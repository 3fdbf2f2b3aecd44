-- SQLite's queries for inspecting the store.

-- name: permit_holders
-- The running jobs that hold a permit of a partition.
select distinct j.id
from rota_places as p cross join json_each(p.jobs) as permit cross join rota_jobs as j
where p.name = :name and p.key = :key and j.id = permit.key and j.claim = permit.value and j.worker is not null
order by j.id
limit :limit
