-- Postgres's claims that leave some tasks to other workers. `skip` has their names by queue.

-- fragment: first_skipping
-- The first queued jobs of the other tasks, locked, with the columns of `candidates`.
select first.*
from (
    select name, array(select jsonb_array_elements_text((:skip)::jsonb -> name)) as tasks
    from unnest(:queues) as name
    where name <> all(
        -- include: skipped_queues
    )
    offset 0
) as q
cross join lateral (
    select id, task, queue, args, claim + 1 as claim, excused, max_attempts, priority, due,
           case when key_waiting then null else key end as key, looks, context, created_at,
           expires_at - (select :now) as expires_in, held_limit, held_key
    from rota_jobs
    where queue = q.name and state = 'queued' and worker is null and task <> all(q.tasks)
    order by priority desc, due, id
    limit :limit
    for update skip locked
) as first
order by first.priority desc, first.due, first.id
limit :limit

-- name: claim_skipping
-- Like `claim`.
update rota_jobs
set worker = :worker, claim = claim + 1, claimed_at = (select :now), key = case when key_waiting then null else key end
where id = any(array(
    with listed as (
        select id, octet_length(args) as size
        from (
            -- include: first_skipping
        ) as jobs
        where (select true from rota_workers where id = :worker for key share)
    )
    -- include: ids_within_max_bytes
))
returning id, task, queue, args, claim, excused, max_attempts, priority, due, key, looks, context, created_at,
          expires_at - (select :now)

-- name: candidates_skipping
-- Like `candidates`.
with listed as (
    -- include: first_skipping
)
-- include: candidates_within_max_bytes
