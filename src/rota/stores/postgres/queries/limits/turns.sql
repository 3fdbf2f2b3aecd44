-- Postgres's queries for taking turns between fairness keys.

-- fragment: span_entries
select entry ->> 0, (entry ->> 1)::bigint, (entry ->> 2)::uuid, (entry ->> 3)::bigint from jsonb_array_elements(:entries) as entry

-- fragment: first_of_keys
-- The first jobs of each fairness key in `keys` and the first jobs without a key, all locked, and then the row `band_end`.
select j.*
from keys
cross join lateral (
    select fair, due, id, task
    from rota_jobs
    where {in_key_span}
    order by due, id
    limit (select number from rounds)
    for update skip locked
) as j
union all
select * from ({first_without_key} for update skip locked) as keyless
union all
{band_end}

-- name: candidates_chosen
-- Like `candidates`, for jobs that this transaction has locked.
-- `offset 0` keeps the planner from flattening a subquery into a join.
with listed as (
    select j.*
    from unnest(:ids) as chosen (job)
    cross join lateral (select {candidate_columns}, held_limit, held_key from rota_jobs where id = chosen.job offset 0) as j
)
{candidates_within_max_bytes}

-- name: first_held_jobs
-- The jobs that `release_held` would requeue, locked, as [name, key, queue, priority, fairness key, due, id].
{held_queues}
select held_limit, held_key, queue, priority, coalesce(fair, ''), due, id from rota_jobs where id = any(array({released}))
