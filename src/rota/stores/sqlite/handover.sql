-- SQLite's queries for passing on permits and reserving start times.

-- name: holding_partitions
-- Those of these partitions that hold jobs: [name, key, …].
select r.name, r.key
from json_each(:partitions) as o
cross join rota_rooms as r on r.name = json_extract(o.value, '$[0]') and r.key = json_extract(o.value, '$[1]')
where r.look_at is not null

-- name: first_waiting
-- The first held jobs per queue of these partitions, [name, key], and the first queued jobs of these queues.
with recursive hop (name, key, queue) as (
    select json_extract(o.value, '$[0]'), json_extract(o.value, '$[1]'),
           (select min(queue)
            from rota_jobs
            where state = 'held' and held_limit = json_extract(o.value, '$[0]') and held_key = json_extract(o.value, '$[1]'))
    from json_each(:partitions) as o
    union all
    select name, key,
           (select min(queue)
            from rota_jobs
            where state = 'held' and held_limit = hop.name and held_key = hop.key and queue > hop.queue)
    from hop
    where queue is not null
)
select json_group_array(json_array(-priority, due, id, task, queue, held_limit, held_key, state = 'held')) as packed
from rota_jobs
where rowid in (
    select j.rowid
    from hop cross join rota_jobs as j
    where hop.queue is not null
      and j.rowid in (
          select rowid
          from rota_jobs
          where state = 'held' and held_limit = hop.name and held_key = hop.key and queue = hop.queue
          order by priority desc, due, id
          limit :many
      )
    union all
    select j.rowid
    from json_each(:queues) as q cross join rota_jobs as j
    where j.rowid in (
        select rowid from rota_jobs
        where queue = q.value and state = 'queued' and worker is null
        order by priority desc, due, id
        limit :limit
    )
)

-- name: claim_waiting
-- Claim these held or queued jobs for a worker. Large arguments are left to `large_args`.
update rota_jobs
set state = 'queued', worker = :worker, claim = claim + 1, claimed_at = :now, key = case when key_waiting then null else key end,
    held_limit = null, held_key = null
where id in :ids;
select json_group_array(json_array(
           id, task, queue, case when length(args) < 65536 then args end, claim, excused, max_attempts, priority, due, key, looks,
           context, created_at, expires_at - :now
       )) as packed
from rota_jobs
where id in :ids

-- name: set_start_times
-- Record reserved start times as the claim times of these jobs: the time by id.
update rota_jobs
set claimed_at = start.value
from (select key, value from json_each(:jobs)) as start
where rota_jobs.id = start.key
