-- Postgres's claims from many queues. `claim` reads and locks `limit` jobs of every queue. These queries read one job of every
-- queue, and lock only the jobs that they return.
--
-- The head of a queue is its first job in claim order. `offset 0` keeps the planner from flattening a subquery into a join.
-- 9223372036854775807 is the largest bigint, and stands for no upper bound.

-- fragment: merged_queues
-- Defines `merged`: the first `limit` jobs of these queues that no other transaction has locked. It locks those jobs.
-- `positions` has [priority, due, id] by queue, to resume from as in `claim`.
-- `rounds` lists the first jobs of all queues in claim order, without locking them. `merged` then locks the listed jobs one by
-- one, until it has `limit` of them.
heads as materialized (
    {queue_heads}
    order by head.priority desc, head.due, head.id
),
-- Each round lists the first `wanted` jobs: `limit` jobs in the first round, and four times as many in each further round.
-- `seen` is how many of them the previous round has listed already. Postgres runs a round only when `merged` needs more rows.
-- So a second round runs only if other transactions have locked some listed jobs.
rounds (wanted, seen, ids, queues) as (
    select 0::bigint, 0::bigint, '{}'::uuid[], '{}'::text[]
    union all
    select n.wanted, rounds.wanted, first.ids, first.queues
    from rounds
    cross join lateral (select greatest(:limit, 4 * rounds.wanted) as wanted offset 0) as n
    cross join lateral (
        -- A round reads each queue only up to a `bound`, which it finds by sampling. If a sample has `wanted` jobs, then none
        -- of the first `wanted` jobs overall comes after the sample's last job.
        -- The first sample reads queue after queue, which suits queues that were filled one after another. The second sample
        -- takes an equal share of each of the `leading_queues`, which suits queues that were filled in turns.
        with first_sample as materialized (
            select j.*
            from heads as h
            cross join lateral (
                {jobs_from_head}
                limit n.wanted
            ) as j
            limit n.wanted
        ), leading_queues as materialized (
            -- The queues whose heads do not come after `b`, the last job of the first sample. Priorities sort in descending
            -- order, so the two priorities swap sides in the row comparison.
            select h.*
            from (select * from first_sample order by priority, due desc, id desc limit 1) as b
            join (select * from heads limit n.wanted) as h on (b.priority, h.due, h.id) <= (h.priority, b.due, b.id)
        ), bound as materialized (
            -- Combine both samples in claim order, keep the first `wanted` jobs, and take the last of those. With only one
            -- leading queue, the second sample is empty.
            select *
            from (
                select * from first_sample
                union
                select j.*
                from leading_queues as h
                cross join lateral (
                    {jobs_from_head}
                    limit (select case when count(*) > 1 then n.wanted / count(*) + 1 else 0 end from leading_queues)
                ) as j
                order by priority desc, due, id
                limit n.wanted
            ) as sample
            order by priority, due desc, id desc
            limit 1
        )
        select array_agg(id) as ids, array_agg(queue) as queues
        from (
            select j.id, h.queue
            from bound as b
            join leading_queues as h on (b.priority, h.due, h.id) <= (h.priority, b.due, b.id)
            cross join lateral (
                {jobs_up_to_bound}
                limit n.wanted
            ) as j
            order by j.priority desc, j.due, j.id
            limit n.wanted
        ) as ordered
    ) as first
    -- Stop once a round has found fewer jobs than it wanted, or if `limit` is 0.
    where cardinality(rounds.ids) = rounds.wanted and rounds.wanted < n.wanted
), merged as materialized (
    select locked.*
    from rounds
    cross join lateral unnest(ids[seen + 1:], queues[seen + 1:]) as listed (id, queue)
    cross join lateral (
        -- The concatenation keeps the planner from choosing the index of queued jobs.
        select id, priority, due, octet_length(args) as size
        from rota_jobs
        where id = listed.id and queue = listed.queue and state || '' = 'queued' and worker is null
        for update skip locked
    ) as locked
    limit :limit
)

-- name: claim_merged
-- Like `claim`, for many queues.
with recursive
{merged_queues}
update rota_jobs set {set_claimed}
where id = any(array(
    with listed as (select * from merged where {lock_registered_worker})
    {ids_within_max_bytes}
))
and {set_durability}
returning {claimed_columns}

-- name: candidates_merged
-- Like `candidates`, for many queues. The jobs are locked again to read them as they are now, and not as in the snapshot.
with recursive
{merged_queues}
, listed as (
    select j.*
    from merged
    cross join lateral (
        select {candidate_columns}, held_limit, held_key
        from rota_jobs
        where id = merged.id
        for update
    ) as j
)
{candidates_within_max_bytes}

-- fragment: jobs_from_head
-- The jobs of a queue in claim order, from its head `h` on. `n.wanted` is the number of jobs that the current round lists.
(select priority, due, id
 from rota_jobs
 where queue = h.queue and {is_ready} and priority = h.priority and (due, id) >= (h.due, h.id)
 order by due, id
 limit n.wanted)
union all
(select priority, due, id
 from rota_jobs
 where queue = h.queue and {is_ready} and priority < h.priority
 order by priority desc, due, id
 limit n.wanted)

-- fragment: position.priority
-- The fields of `last`, the position of a queue in `positions`.
(last ->> 0)::bigint

-- fragment: position.due
(last ->> 1)::bigint

-- fragment: position.id
(last ->> 2)::uuid

-- fragment: queue_heads
-- The first job of each queue.
select q.name as queue, head.*
from unnest(:queues) as q (name)
cross join lateral (select :positions -> q.name as last offset 0) as p
cross join lateral (
    -- Jobs with a higher priority than the position's come first. Without a position, this first part matches every job,
    -- because -4294967296 is below every priority.
    (select priority, due, id
     from rota_jobs
     where queue = q.name and {is_ready} and priority > coalesce({position.priority}, -4294967296)
     order by priority desc, due, id
     limit 1)
    union all
    (select priority, due, id
     from rota_jobs
     where last is not null and queue = q.name and {is_ready}
       and priority = {position.priority} and (due, id) > ({position.due}, {position.id})
     order by due, id
     limit 1)
    union all
    (select priority, due, id
     from rota_jobs
     where last is not null and queue = q.name and {is_ready} and priority < {position.priority}
     order by priority desc, due, id
     limit 1)
    limit 1
) as head
where {queue_is_open}

-- fragment: jobs_up_to_bound
-- The jobs of a queue from its head `h` up to the priority and due time of the bound `b`. They are three ranges of the index:
-- the head's priority, the priorities in between, and the bound's priority.
(select priority, due, id
 from rota_jobs
 where queue = h.queue and {is_ready}
   and priority = h.priority and (due, id) >= (h.due, h.id)
   and due <= case when h.priority = b.priority then b.due else 9223372036854775807 end
 order by due, id
 limit n.wanted)
union all
(select priority, due, id
 from rota_jobs
 where h.priority > b.priority and queue = h.queue and {is_ready}
   and priority < h.priority and priority > b.priority
 order by priority desc, due, id
 limit n.wanted)
union all
(select priority, due, id
 from rota_jobs
 where h.priority > b.priority and queue = h.queue and {is_ready}
   and priority = b.priority and due <= b.due
 order by due, id
 limit n.wanted)
