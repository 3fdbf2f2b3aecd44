-- The queries for queues and their pauses.

-- name: queues
-- The queues that have queued jobs.
{queued_queues}

-- fragment: max_waiting_partitions
300

-- name: waiting_queues
-- The queues that have queued jobs, and the queues that have held jobs, as [name, whether held]. For held jobs, only the
-- `max_waiting_partitions` partitions that are rechecked next (by `look_at`) are searched.
select name, false from ({queued_queues}) as queued
union all
select queue, true from (
    -- A skip scan: each step finds the next queue in which a partition holds jobs.
    with recursive hop (name, key, queue) as (
        select name, key,
               (select queue from rota_jobs where {is_held_by_r} order by queue limit 1)
        from (select name, key from rota_rooms where look_at is not null order by look_at limit {max_waiting_partitions}) as r
        union all
        select name, key,
               (select queue
                from rota_jobs
                where {is_held_by_hop} and queue > hop.queue
                order by queue
                limit 1)
        from hop
        where queue is not null
    )
    select distinct queue from hop where queue is not null
) as held

-- name: pause
-- Pause a queue until a time, for a duration, or until it is resumed. A queue that is already paused keeps its `paused_at`.
insert into rota_queues (name, paused_at, paused_until, paused_by)
values (:queue, :now, coalesce(:until, :now + :span), :by)
on conflict (name) do update
set paused_until = excluded.paused_until, paused_by = excluded.paused_by,
    paused_at = case
        when rota_queues.paused_until is null or rota_queues.paused_until > :now then rota_queues.paused_at
        else excluded.paused_at
    end

-- name: resume
-- Resume a queue, and return whether it was still paused.
delete from rota_queues where name = :queue returning {pause_is_active}

-- name: pauses
-- Every pause that was not resumed manually, including expired ones.
select name, paused_at, paused_until, paused_by from rota_queues order by name

-- name: paused
-- The queues that are paused now, and until when.
select name, paused_until, :now from rota_queues where {pause_is_active}
