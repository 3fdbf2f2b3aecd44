-- The queries for claims of plain jobs by a worker that has limits or takes turns; see `ClaimRequest.plain_only`.
--
-- A plain job is one that the worker can claim without `admit`. rota_rooms has the partitions of limits, and `:names` are the
-- limits that the worker knows. `:limited` are the tasks that have limits. `:by_key` is whether fairness keys (`fair`) take
-- turns.
--
-- In a condition, `|| ''` or `+ 0` after a column changes no value. It keeps the planner from using an index on that column.

-- name: limits_pending
-- Whether a partition is due for a recheck, or will gain capacity by the passing of time.
select 1 where exists (select 1 from rota_rooms as r where {partition_is_due}) or ({next_opening}) is not null

-- fragment: next_opening
-- The next time at which a partition of these limits gains capacity. With a bare `name`, SQLite would read every key of these
-- limits.
select min(opens_at) from rota_rooms where opens_at > :now and name || '' in :names

-- fragment: needs_admit
-- Whether `admit` might do anything other than claim the jobs of `first_jobs`. That is the case if a partition is due for a
-- recheck, or if one of the two conditions under `having` holds for some queue and priority.
exists (select 1 from rota_rooms as r where {partition_is_due})
or exists (
    select 1
    from ({first_jobs}) as j
    group by queue, priority
    -- Some job has limits, was released by a partition, or has a fairness key.
    having max(case when task in :limited or held_limit is not null or (:by_key and fair is not null) then 1 else 0 end) = 1
        -- Or the first jobs fill the claim, and a job with a fairness key may be waiting behind them for its turn.
        or (:by_key and {fills_claim} and exists (
            select 1
            from rota_jobs as k
            where k.state || '' = 'queued' and k.worker is null and k.queue = j.queue and k.priority = j.priority
              and k.fair is not null
        ))
)
