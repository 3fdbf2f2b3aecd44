-- Pauses of limit partitions.
--
-- Claims obey only `closed_until`, so a pause sets that too. `paused_until` is the end of the partition's last pause, and stays
-- after that time, because waits count from it. `:never` stands for a pause without an end.

-- fragment: is_asked
-- Whether a partition is one of `:partitions`.
(name, key) in (select r.name, r.key from {asked_partitions})

-- fragment: pause_end
coalesce(:until, :never)

-- name: pause_partitions
-- Pause these locked partitions, [name, key]. A cooldown that outlasts the earlier pause, if any, still ends no sooner.
update rota_rooms
set closed_until = {greatest}({pause_end}, case when closed_until > coalesce(paused_until, 0) then closed_until else 0 end),
    paused_at = case when paused_until > :now then paused_at else :now end,
    paused_until = {pause_end}, paused_by = :by
where {is_asked}

-- name: resume_partitions
-- End the pause and the cooldown of these locked partitions, [name, key], and return a row for each that had one.
update rota_rooms
set closed_until = null, opens_at = null, paused_until = case when paused_until > :now then :now else paused_until end
where {is_asked} and closed_until > :now
returning name

-- name: paused_among
-- A row for each of these partitions, [name, key], that is paused now.
select name from rota_rooms where {is_asked} and not {is_not_paused}

-- name: paused_partition_stats
-- Like `partition_stats`, for the partitions that are paused now.
{stats_of_r} from rota_rooms as r where paused_until > :now

-- name: any_partition_pause
-- Whether any partition is paused or has been.
select min(paused_until) is not null from rota_rooms where paused_until is not null

-- name: limit_waits
-- By queue, task and state: the number of jobs that a paused partition holds, and when the longest wait began.
-- A requeued job keeps the name and key of the partition that held it.
select j.queue, j.task, j.state, count(*) filter (where j.state = 'held' and r.paused_until > :now),
       min({greatest}(j.due, {least}(coalesce(r.paused_until, 0), :now)))
from (
    select queue, task, state, due, held_limit, held_key from rota_jobs where state = 'held'
    union all
    select queue, task, state, due, held_limit, held_key from rota_jobs where state = 'queued' and worker is null
) as j
left join rota_rooms as r on r.name = j.held_limit and r.key = j.held_key
group by 1, 2, 3

-- fragment: is_not_paused
-- Whether a partition is not paused. A recheck of a paused one could release no job, and there may be very many.
coalesce(paused_until, 0) <= :now

-- fragment: max_far_rechecks
100

-- fragment: has_recheck_too_far_ahead
-- Whether a recheck is over two minutes ahead, and no pause explains that. Only the nearest such rechecks are examined.
exists (
    select 1
    from (
        select look_at, paused_until from rota_rooms where look_at > :now + 120000000 order by look_at limit {max_far_rechecks}
    ) as far
    where look_at > coalesce(paused_until, 0)
)

-- fragment: imports_later_pause
-- In `load_partitions`, whether the imported pause ends later than the stored one.
excluded.paused_until > coalesce(rota_rooms.paused_until, -1)
