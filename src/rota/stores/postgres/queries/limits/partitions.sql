-- Postgres's queries for limits and their partitions.
--
-- `rota_rooms` has one row for each partition, which is one key of a limit. Its `look_at` is the time of the next recheck, or
-- null if the partition holds no jobs. `rota_places` has the stored permits.
--
-- `offset 0` keeps the planner from flattening a subquery into a join. `(select true from …)` is an `exists` that stays one
-- index lookup per row; it is null if there is no match.

-- name: due_partitions
-- The partitions that `any_partition_due` finds, locked. Those that are already locked are skipped.
select name, key from rota_rooms as r where {partition_is_due} order by look_at limit :limit for update skip locked

-- name: candidates
-- The first queued jobs of these queues, as they will be once claimed, and the partition that last held each. The subquery that
-- locks a row also reads its columns, and so gets their latest values. A separate read would get the values in the query's
-- snapshot, which may be older.
with listed as (
    select first.*
    from unnest(:queues) as q (name)
    cross join lateral (
        select {candidate_columns}, held_limit, held_key
        from rota_jobs
        where queue = q.name and {is_ready}
        order by priority desc, due, id
        limit :limit
        for update skip locked
    ) as first
    where {queue_is_open}
    order by first.priority desc, first.due, first.id
    limit :limit
)
{candidates_within_max_bytes}

-- fragment: set_partition_lock_timeout
-- Always true. It has the side effect of setting a lock timeout for the transaction, unless one is set.
(select case current_setting('lock_timeout') when '0' then set_config('lock_timeout', '20s', true) else '' end) is not null

-- fragment: partitions_in_lock_order
-- The given partitions, sorted so that transactions cannot deadlock when they lock them.
select part ->> 0, part ->> 1
from jsonb_array_elements(:partitions) as part
where {set_partition_lock_timeout}
order by 1, 2

-- name: lock_partitions
-- Lock these partitions in sorted order, creating missing ones: [name, key, …]. `do update … where false` locks an existing row
-- without changing it. Unless a lock timeout is already set, the query sets one that is longer than the idle timeout. Without a
-- lock timeout, workers that wait for a frozen worker could use up a pooler's connections, and leave none with which to
-- terminate the frozen worker's session.
insert into rota_rooms (name, key)
{partitions_in_lock_order}
on conflict (name, key) do update set name = excluded.name where false

-- fragment: asked_partition.name
-- The fields of a partition of `partition_usage`.
o.part ->> 0

-- fragment: asked_partition.key
o.part ->> 1

-- fragment: asked_partition.threshold
(o.part ->> 2)::bigint

-- fragment: asked_partitions
-- Each entry `o` of `:partitions`, with its row `r`.
jsonb_array_elements(:partitions) as o (part)
cross join lateral (
    select name, key, started_at, closed_until, opens_at, look_at, used, wanted, paused_at, paused_until, paused_by,
           unit_span
    from rota_rooms
    where name = {asked_partition.name} and key = {asked_partition.key}
    offset 0
) as r

-- name: partition_usage
-- The state of these partitions, each given as [name, key, threshold]. If a partition has more permits than its threshold, its
-- running jobs are counted, and the ids of permit rows without a running job are returned.
select {asked_partition.name}, {asked_partition.key}, r.started_at, r.closed_until, r.opens_at, r.look_at,
       p.taken, c.running, c.stale_ids, :now, c.adopted, r.used, r.wanted, r.paused_until, {key_size}, {key_burst},
       r.unit_span
from {asked_partitions}
-- `p` has the stored permits, and `c` those whose jobs still run.
cross join lateral (select coalesce(sum(taken), 0) as taken from {permit_rows}) as p
cross join lateral (
    select sum(recorded.running)::bigint as running,
           json_agg(recorded.id) filter (where recorded.running = 0 and not newest)::text as stale_ids,
           bool_or(recorded.adopted and recorded.running > 0) as adopted
    from (
        select id, adopted, newest,
               {permits_in_use} as running
        from {permit_rows}
        where p.taken > {asked_partition.threshold}
        offset 0
    ) as recorded
) as c

-- name: delete_permits
-- Delete permit rows whose jobs have all ended.
delete from rota_places where id = any(array(select value::bigint from jsonb_array_elements_text(:permit_ids)))

-- name: release_permits
-- Remove a running job from its permit rows. As for a job that has ended, `taken` stays. This scans all permit rows.
update rota_places
set jobs = jobs - :job_id::text
where jobs ? :job_id::text
  and exists (select 1 from rota_jobs where id = :job_id and claim = :number and worker = :worker)

-- name: partitions_of_jobs
-- The partitions in which these jobs may have permits. This scans all permit rows, but they are few and it runs rarely.
select distinct name, key from rota_places where jobs ?| :ids::text[]

-- name: insert_permits
-- Store the permits that jobs take: [name, key, count, claim by id]. An earlier query must have locked their partitions.
-- Each new row gets the next `number`, and in `oldest` the lowest number that its partition still has. See `permit_rows`.
insert into rota_places (name, key, taken, jobs, adopted, number, oldest)
select r.name, r.key, r.taken, r.jobs, :adopted, n.next, coalesce(
    (select number from rota_places where {is_permit_of_r} and number >= n.oldest order by number limit 1), n.next
)
from (
    select permit ->> 0 as name, permit ->> 1 as key, (permit ->> 2)::integer as taken, permit -> 3 as jobs
    from jsonb_array_elements(:permits) as permit
) as r
cross join lateral (select {next_number} as next, min(oldest) as oldest from ({newest_permit_row}) as latest) as n

-- name: hold
-- Mark these queued jobs as held by a partition: [name, key] by id.
update rota_jobs
set state = 'held', held_limit = (:held -> (id::text)) ->> 0, held_key = (:held -> (id::text)) ->> 1
where id in :ids

-- name: update_partitions
-- Update partitions: [name, key, started_at, keep_until, opens_at, look_at, used, wanted, unit_span]. A partition that holds no
-- jobs gets no recheck. If an entry has no `started_at`, the stored `started_at`, `used` and `unit_span` are kept.
-- Returns each partition, and whether it holds jobs.
insert into rota_rooms (name, key, started_at, keep_until, opens_at, look_at, used, wanted, unit_span, unit_span_for)
select part ->> 0, part ->> 1, (part ->> 2)::bigint, (part ->> 3)::bigint, (part ->> 4)::bigint,
       case when {holds_jobs} then (part ->> 5)::bigint end, (part ->> 6)::double precision, (part ->> 7)::bigint,
       (part ->> 8)::double precision, (part ->> 2)::bigint
from jsonb_array_elements(:partitions) as part
on conflict (name, key) do update
set started_at = coalesce(excluded.started_at, rota_rooms.started_at),
    keep_until = coalesce(excluded.keep_until, rota_rooms.keep_until),
    opens_at = excluded.opens_at,
    look_at = excluded.look_at,
    used = case when excluded.started_at is null then rota_rooms.used else excluded.used end,
    unit_span = case when excluded.started_at is null then rota_rooms.unit_span else excluded.unit_span end,
    unit_span_for = coalesce(excluded.unit_span_for, rota_rooms.unit_span_for),
    wanted = excluded.wanted
returning name, key, look_at is not null

-- name: release_held
-- Requeue the first `many` held jobs per queue of these partitions, [name, key], and return each job's queue, task and partition.
-- The tasks in `skip` are passed over. If `worker` is not null, so are those that this worker does not know.
-- A job that another transaction has locked with `lock_holder` is requeued too, but does not count towards `many`. That job can
-- be claimed only after the other transaction has ended.
{held_queues}
update rota_jobs
set state = 'queued'
where id = any(array({released}))
returning queue, task, held_limit, held_key

-- name: recheck_partitions
-- Mark each of these partitions, [name, key], for a recheck if it holds jobs, and wake idle workers. `on conflict` locks the
-- existing rows in sorted order. It then tests the `look_at` that the last claim left, even if this query's snapshot is older
-- than that claim. The lock timeout is as in `lock_partitions`.
with opened as (
    insert into rota_rooms (name, key)
    {partitions_in_lock_order}
    on conflict (name, key) do update set look_at = :now where rota_rooms.look_at > :now
    returning look_at
)
select pg_notify(:channel, '')
where exists (select 1 from opened where look_at is not null) and {any_idle}

-- name: take_resizes
-- Delete the first noted keys that no other worker has taken, and return them.
delete from rota_resizes
where id = any(array(select id from rota_resizes order by id limit :limit for update skip locked))
returning name, key

-- name: start_cooldown
-- Block starts in these partitions for a duration: [name, key, duration].
insert into rota_rooms (name, key, closed_until)
select cooldown ->> 0, cooldown ->> 1, :now + max((cooldown ->> 2)::bigint)
from jsonb_array_elements(:cooldowns) as cooldown
group by 1, 2
order by 1, 2
on conflict (name, key) do update set closed_until = greatest(rota_rooms.closed_until, excluded.closed_until)

-- fragment: charge_entry.name
-- The fields of an `entry` of `charge`.
entry ->> 0

-- fragment: charge_entry.key
entry ->> 1

-- fragment: charge_entry.units
(entry ->> 2)::bigint

-- fragment: charge_entry.span
(entry ->> 3)::bigint

-- fragment: charge_entry.job
entry ->> 4

-- fragment: charge_entry.claim
(entry ->> 5)::integer

-- name: charge
-- Charge extra units of a rate limit to locked partitions, and mark the partitions for a recheck.
-- An entry is [name, key, units, span, job, claim], where `span` is how much longer the partition must be kept.
-- An entry that names a job applies only if the job's claim is current.
-- The partitions exist already, so the insert always takes its update branch. There, `excluded.used` and `excluded.keep_until`
-- carry the amounts to add. If the stored `r.used` is null, one unit is in use.
insert into rota_rooms as r (name, key, used, keep_until)
select {charge_entry.name}, {charge_entry.key}, sum({charge_entry.units}), max({charge_entry.span})
from jsonb_array_elements(:entries) as entry
where {charge_entry.job} is null
   or (select true from rota_jobs where id = ({charge_entry.job})::uuid and worker = :worker and claim = {charge_entry.claim})
group by 1, 2
on conflict (name, key) do update
set used = greatest(0, coalesce(r.used, 1) + excluded.used), keep_until = r.keep_until + excluded.keep_until,
    look_at = case when r.look_at > :now then :now else r.look_at end
where r.started_at is not null

-- name: recheck_all_partitions
-- Mark all partitions that hold jobs for a recheck, except the paused ones.
with holding as materialized (
    select name, key from rota_rooms where look_at > :now and {is_not_paused} order by name, key for update
)
update rota_rooms as r set look_at = :now from holding where r.name = holding.name and r.key = holding.key

-- name: idle_partitions
-- Partitions that are no longer in use.
select 1 from rota_rooms as r where {partition_is_idle} limit :limit

-- name: prune_partitions
-- Delete up to `limit` partitions that are no longer in use, and their permit rows.
with gone as (
    delete from rota_rooms
    where ctid = any(array(select ctid from rota_rooms as r where {partition_is_idle} limit :limit for update skip locked))
    returning name, key
)
delete from rota_places
where id = any(array(select p.id from gone cross join lateral (
    select id from rota_places where name = gone.name and key = gone.key offset 0
) as p))
