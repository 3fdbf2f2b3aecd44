-- Postgres's claims that leave some tasks to other workers. `skip` has their names by queue.
--
-- `offset 0` keeps the planner from flattening a subquery into a join. `not array[queue, {all_queues}] && {skipped_queues}`
-- means that neither this queue nor all queues are paused.

-- fragment: first_skipping
-- The first queued jobs of the other tasks, locked, with the columns of `candidates`.
select first.*
from (
    select name, array(select jsonb_array_elements_text((:skip)::jsonb -> name)) as tasks
    from unnest(:queues) as name
    where not array[name, {all_queues}] && {skipped_queues}
    offset 0
) as q
cross join lateral (
    select {candidate_columns}, held_limit, held_key
    from rota_jobs
    where queue = q.name and {is_ready} and task <> all(q.tasks)
    order by priority desc, due, id
    limit :limit
    for update skip locked
) as first
order by first.priority desc, first.due, first.id
limit :limit

-- name: claim_skipping
-- Like `claim`.
update rota_jobs set {set_claimed}
where id = any(array(
    with listed as (
        select id, octet_length(args) as size
        from ({first_skipping}) as jobs
        where {lock_registered_worker}
    )
    {ids_within_max_bytes}
))
returning {claimed_columns}

-- name: candidates_skipping
-- Like `candidates`.
with listed as ({first_skipping})
{candidates_within_max_bytes}
