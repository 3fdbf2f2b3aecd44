-- SQLite's claims from many queues. `claim` reads `limit` jobs of every queue. These queries read one job of every queue, and
-- one more for each job that they return.

-- name: merge_queues
-- The rowids of the first queued jobs of these queues, as one JSON array. The ordered recursion is a k-way merge: it takes the
-- first of the jobs found so far, and adds the next of that job's queue.
with recursive merged (job, queue, priority, due, id) as (
    select j.rowid, j.queue, j.priority, j.due, j.id
    from json_each(:queues) as q cross join rota_jobs as j
    where j.rowid = (
        select rowid from rota_jobs
        where queue = q.value and state = 'queued' and worker is null
        order by priority desc, due, id
        limit 1
    )
    union all
    select j.rowid, j.queue, j.priority, j.due, j.id
    from merged as m cross join rota_jobs as j
    where j.rowid = coalesce(
        (select rowid from rota_jobs
         where queue = m.queue and state = 'queued' and worker is null and priority = m.priority and due = m.due and id > m.id
         order by id
         limit 1),
        (select rowid from rota_jobs
         where queue = m.queue and state = 'queued' and worker is null and priority = m.priority and due > m.due
         order by due, id
         limit 1),
        (select rowid from rota_jobs
         where queue = m.queue and state = 'queued' and worker is null and priority < m.priority
         order by priority desc, due, id
         limit 1)
    )
    order by 3 desc, 4, 5
    limit :limit
)
select json_group_array(job) from merged

-- name: claim_merged
-- Like `claim`, for the jobs that `merge_queues` found in this transaction.
select json_group_array(json_array({claimed_columns})) as packed
from rota_jobs
where rowid in :rowids and exists (select 1 from rota_workers where id = :worker);
update rota_jobs set {set_claimed}
where rowid in :rowids and exists (select 1 from rota_workers where id = :worker)

-- name: candidates_merged
-- Like `candidates`, for the jobs that `merge_queues` found in this transaction.
select json_group_array(json_array({claimed_columns}, held_limit, held_key)) as packed
from rota_jobs
where rowid in :rowids
