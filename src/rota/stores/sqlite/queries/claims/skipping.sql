-- SQLite's claims that leave some tasks to other workers. `skip` has their names by queue.

-- fragment: max_skipped
-- With more queued jobs than this, a claim uses an index by task instead of stepping over the jobs of skipped tasks.
200

-- fragment: skipped_tasks
-- The queue and the name of each task in `skip`.
select s.key, t.value from json_each(:skip) as s cross join json_each(s.value) as t

-- name: has_queued_skipping
-- Like `has_queued`, without the skipped tasks. With a long backlog it always returns a row, and the claim does the search.
select 1
from json_each(:queues) as q
where {has_long_backlog} or exists (
    select 1 from rota_jobs
    where queue = q.value and {is_ready}
      and (queue, task) not in ({skipped_tasks})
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
        where queue = q.value and {is_ready}
          and (queue, task) not in ({skipped_tasks})
        order by priority desc, due, id
        limit :limit
    )
    order by j.priority desc, j.due, j.id
    limit :limit
)

-- fragment: has_task_index
exists (select 1 from sqlite_master where name = 'rota_jobs_ready_by_task')

-- fragment: has_long_backlog
-- Whether more than `max_skipped` jobs are queued. The offset avoids counting them all.
exists (select 1 from rota_jobs where {is_ready} limit 1 offset {max_skipped})

-- fragment: has_unneeded_task_index
{has_task_index} and not {has_long_backlog}

-- fragment: in_task_index
-- Whether a job is queued. This is the condition of the partial index by task. Prepending the empty string makes an expression
-- that no other query has, so SQLite uses the index for no other query.
'' || state = 'queued' and worker is null

-- name: task_index_status
-- Whether the index by task exists, and whether a claim that skips tasks needs it.
select {has_task_index}, {has_long_backlog}

-- name: create_task_index
-- Index the queued jobs by task. Maintaining the index costs time for every job, so pruning drops it once the backlog is gone.
create index if not exists rota_jobs_ready_by_task on rota_jobs (queue, task, priority desc, due, id) where {in_task_index}

-- name: drop_task_index
-- Drop the index by task.
drop index if exists rota_jobs_ready_by_task

-- name: first_by_task
-- Like `first_skipping`, using the index by task. It reads only one job of each skipped task. `lane` lists each queue's tasks
-- that have queued jobs, by seeking the next larger task name until there is none.
with recursive lane (queue, task) as (
    select q.value, (select min(task) from rota_jobs where queue = q.value and {in_task_index}) from json_each(:queues) as q
    union all
    select queue, (select min(task) from rota_jobs where queue = lane.queue and task > lane.task and {in_task_index})
    from lane
    where task is not null
)
select json_group_array(job)
from (
    select j.rowid as job
    from lane cross join rota_jobs as j
    where (lane.queue, lane.task) not in ({skipped_tasks}) and j.rowid in (
        select rowid from rota_jobs
        where queue = lane.queue and task = lane.task and {in_task_index}
        order by priority desc, due, id
        limit :limit
    )
    order by j.priority desc, j.due, j.id
    limit :limit
)
