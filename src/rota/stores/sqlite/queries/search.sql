-- SQLite's queries for inspecting the store.

-- name: permit_holders
-- The running jobs that hold a permit of a partition.
select distinct j.id
from rota_places as p cross join json_each(p.jobs) as permit cross join rota_jobs as j
where p.name = :name and p.key = :key and j.id = permit.key and j.claim = permit.value and j.worker is not null
order by j.id
limit :limit

-- name: throughput
-- How many jobs recently finished or were enqueued, by queue, worker and final state. Ids begin with their creation time in
-- milliseconds.
select queue, worker, state, count(*)
from rota_history
where {final_state} in ('succeeded', 'failed', 'cancelled') and finished_at > :now - :span
group by 1, 2, 3
union all
select queue, null, null, count(*)
from (
    select queue from rota_jobs where {is_recent}
    union all
    select queue from rota_history where {is_recent}
)
group by 1
