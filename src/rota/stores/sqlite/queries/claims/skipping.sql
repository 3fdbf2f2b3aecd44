-- SQLite's claims that leave some tasks to other workers. `skip` has their names by queue.

-- name: has_queued_skipping
-- Like `has_queued`.
select 1
from json_each(:queues) as q
where exists (
    select 1 from rota_jobs
    where queue = q.value and state = 'queued' and worker is null
      and (queue, task) not in (select s.key, t.value from json_each(:skip) as s cross join json_each(s.value) as t)
)
limit 1

-- name: first_skipping
-- Like `merge_queues`: the row ids of the first queued jobs, in claim order.
select json_group_array(job)
from (
    select j.rowid as job
    from json_each(:queues) as q cross join rota_jobs as j
    where j.rowid in (
        select rowid from rota_jobs
        where queue = q.value and state = 'queued' and worker is null
          and (queue, task) not in (select s.key, t.value from json_each(:skip) as s cross join json_each(s.value) as t)
        order by priority desc, due, id
        limit :limit
    )
    order by j.priority desc, j.due, j.id
    limit :limit
)
