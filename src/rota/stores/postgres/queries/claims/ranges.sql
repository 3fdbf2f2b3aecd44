-- Postgres's queries for finding waiting jobs without reading dead index entries. `ranges.py` explains them.
--
-- A survey records where in the indexes the waiting jobs are. Later queries read only there, and read the jobs that have
-- changed since the survey. The parameters `snapshot`, `ranges`, `first_due`, `first_expiry` and `first_link` are the results
-- of the last run of the query `survey`. A range is [queue, priority, due, id, last due]: the entries of one queue and
-- priority, from a due time and id up to a last due time.
--
-- A fragment whose name ends in `_in_ranges` replaces the fragment without that ending, in the `_in_ranges` form of a query.
-- `changed_by` is the id of the transaction that gave a row its position in the index.
--
-- `offset 0` keeps the planner from flattening a subquery into a join. `(select true from …)` is an `exists` that stays one
-- index lookup per row; it is null if there is no match. 9223372036854775807 is the largest bigint, and stands for no upper
-- bound. `not array[queue, {all_queues}] && {skipped_queues}` means that neither this queue nor all queues are paused.

-- name: horizon
-- Check for an old snapshot. `mark` is the next transaction id as of the previous call. Returns four columns:
-- 1. Whether a transaction, a standby or a replication slot has kept dead rows since `mark`, or for over 10,000 transactions.
-- 2. The `mark` for the next call.
-- 3. A value that changes when the server is restarted or replaced, or recovers from a crash.
-- 4. The number of connections.
select coalesce(greatest(
           max(greatest(age(backend_xmin), age(backend_xid)))
               filter (where usesysid is not null and (datname is null or datname = current_database())),
           (select max(age(xmin)) from pg_replication_slots)
       ) > least(age(:mark::xid8::xid), 10000), false),
       pg_snapshot_xmax(pg_current_snapshot())::text,
       {server},
       count(*)
from pg_stat_activity

-- fragment: server
-- Identifies one run of the server: its start time and its first background process, which a crash recovery replaces.
concat(extract(epoch from pg_postmaster_start_time()), ' ', min(pid) filter (where usesysid is null and datid is null))

-- name: survey
-- Take a survey. Returns six columns:
-- 1. The statement's snapshot.
-- 2. The first due time of a scheduled job.
-- 3. The first expiry time.
-- 4. The lowest `changed_by` of a pending link or, without such a link, the next transaction id.
-- 5. The ranges of queued jobs, each narrowed to its first and last job. The tasks in `skip` are left out. A job counts even if
--    a claim has locked it, because that claim may be rolled back.
-- 6. The ranges of held jobs.
select pg_current_snapshot()::text, ({first_due}), ({first_expiry}),
       least(({first_link}), {next_xid})::text, (
    select coalesce(json_agg(json_build_array(r.queue, r.priority, head.due, head.id, tail.due)), '[]')::text
    from ({ranges}) as r
    cross join lateral (select due, id from rota_jobs where {in_range} and {is_surveyed} order by due, id limit 1) as head
    cross join lateral (
        select due
        from rota_jobs
        where queue = r.queue and {is_ready} and priority = r.priority
          and due >= head.due and due <= r.last and {is_surveyed}
        order by due desc
        limit 1
    ) as tail
), ({held_survey})

-- fragment: is_surveyed
-- Whether a job's task is not among those that `skip` lists for the queue of the range `r`.
task <> all(array(select jsonb_array_elements_text((:skip)::jsonb -> r.queue)))

-- fragment: ranges
-- A range for each priority of a queue that has jobs, up to `limit` ranges. They are found with a skip scan of the index.
with recursive hop as (
    (select queue, priority, due, id from rota_jobs where {is_ready} order by 1, 2 desc, 3, 4 limit 1)
    union all
    select next.*
    from hop
    cross join lateral (
        (select queue, priority, due, id
         from rota_jobs
         where {is_ready} and queue = hop.queue and priority < hop.priority
         order by 2 desc, 3, 4
         limit 1)
        union all
        (select queue, priority, due, id
         from rota_jobs
         where {is_ready} and queue > hop.queue
         order by 1, 2 desc, 3, 4
         limit 1)
        limit 1
    ) as next
)
select *, 9223372036854775807 as last from hop limit :limit

-- fragment: ranges_in_ranges
-- The surveyed ranges and those of the jobs that are new since, without overlaps. New jobs are grouped by the order of
-- magnitude of their age, so that an old job and a recent one do not span the dead entries between them.
select {range_after_covered}
from (
    select *, max(last) over (
        partition by queue, priority order by due, id rows between unbounded preceding and 1 preceding
    ) as covered
    from (
        select {range_columns}
        from jsonb_array_elements(:ranges) as r
        union all
        select queue, priority, min(due), min(id::text collate "C")::uuid, max(due)
        from {changed_jobs}
        where state = 'queued'
        group by queue, priority, {magnitude_of_age}
    ) as either
) as ordered
where covered is null or last > covered

-- fragment: range_columns
-- The columns of the range `r`, which is a JSON array.
r ->> 0 as queue, (r ->> 1)::integer as priority, (r ->> 2)::bigint as due, (r ->> 3)::uuid as id, (r ->> 4)::bigint as last

-- fragment: range_after_covered
-- The columns of a range, without the part that earlier ranges cover. `covered` is the last due time of the earlier ranges.
queue, priority, greatest(due, covered + 1) as due, case when due <= covered then {no_id} else id end as id, last

-- fragment: magnitude_of_age
-- The number of digits in the microseconds between a job's due time and now.
length((due - (select (date_part('epoch', now()) * 1000000)::bigint))::text)

-- fragment: next_xid
-- The first transaction id that this statement's snapshot sees as not yet assigned.
pg_snapshot_xmax(pg_current_snapshot())::text::bigint

-- fragment: no_id
'00000000-0000-0000-0000-000000000000'::uuid

-- fragment: changed_jobs
-- The waiting jobs that were changed by a transaction that the survey did not see. Such a transaction came after the survey,
-- was open during the survey, or is the current transaction. Subqueries hide the bounds on `changed_by` from the planner, whose
-- statistics on that column are always out of date.
(
    select queue, priority, due, id, state, expires_at, held_limit, held_key
    from rota_jobs
    where changed_by >= (select pg_snapshot_xmax(:snapshot::pg_snapshot)::text::bigint)
      and changed_by < (select {next_xid}) and worker is null
    union all
    select j.*
    from (
        {ended_since}
        union all
        select pg_current_xact_id_if_assigned()::text::bigint
    ) as late
    cross join lateral (
        select queue, priority, due, id, state, expires_at, held_limit, held_key
        from rota_jobs
        where changed_by >= late.xid and changed_by <= late.xid and worker is null
        offset 0
    ) as j
    offset 0
) as changed

-- fragment: ended_since
-- The transactions that were open during the survey and have ended.
select open::text::bigint as xid
from pg_snapshot_xip(:snapshot::pg_snapshot) as open
where pg_visible_in_snapshot(open, pg_current_snapshot())

-- fragment: in_range
-- Whether a job is queued in the range `r`.
queue = r.queue and {is_ready} and priority = r.priority and (due, id) >= (r.due, r.id) and due <= r.last

-- fragment: queues_with_ranges
-- The requested queues that have ranges and are not skipped, each with its ranges in claim order and the tasks to leave out.
select queue, jsonb_agg(jsonb_build_array(priority, due, id, last) order by priority desc, due) as ranges,
       array(select jsonb_array_elements_text((:skip)::jsonb -> queue)) as tasks
from ({ranges}) as r
where queue in :queues and not array[queue, {all_queues}] && {skipped_queues}
group by queue

-- fragment: each_range
-- The ranges of the queue `q`.
(
    select q.queue, (r ->> 0)::integer as priority, (r ->> 1)::bigint as due, (r ->> 2)::uuid as id, (r ->> 3)::bigint as last
    from jsonb_array_elements(q.ranges) as r
    offset 0
) as r

-- fragment: first_in_ranges_locked
-- The first queued jobs, locked, with the columns of `candidates`.
select first.*
from ({queues_with_ranges}) as q
cross join lateral (
    select j.*
    from {each_range}
    cross join lateral (
        select {candidate_columns}, held_limit, held_key
        from rota_jobs
        where {in_range} and task <> all(q.tasks)
        order by due, id
        limit :limit
        for update skip locked
    ) as j
    limit :limit
) as first
order by first.priority desc, first.due, first.id
limit :limit

-- name: claim_in_ranges
-- Like `claim` and `claim_skipping`.
update rota_jobs set {set_claimed}
where id = any(array(
    with listed as (
        select id, octet_length(args) as size
        from ({first_in_ranges_locked}) as jobs
        where {lock_registered_worker}
    )
    {ids_within_max_bytes}
))
and {set_durability}
returning {claimed_columns}

-- name: candidates_in_ranges
-- Like `candidates` and `candidates_skipping`.
with listed as ({first_in_ranges_locked})
{candidates_within_max_bytes}

-- fragment: queue_heads_in_ranges
select q.queue, q.ranges, head.*
from ({queues_with_ranges}) as q
cross join lateral (
    select j.*
    from {each_range}
    cross join lateral (select priority, due, id from rota_jobs where {in_range} order by due, id limit 1) as j
    limit 1
) as head

-- fragment: jobs_from_head_in_ranges
select j.*
from (select h.queue, h.ranges) as q
cross join lateral {each_range}
cross join lateral (select priority, due, id from rota_jobs where {in_range} order by due, id limit n.wanted) as j

-- fragment: jobs_up_to_bound_in_ranges
select j.*
from (select h.queue, h.ranges) as q
cross join lateral {each_range}
cross join lateral (
    select priority, due, id
    from rota_jobs
    where r.priority >= b.priority and {in_range} and due <= case when r.priority = b.priority then b.due else r.last end
    order by due, id
    limit n.wanted
) as j

-- fragment: queued_rivals_in_ranges
select first.*
from ({queues_with_ranges}) as q
cross join lateral (
    select j.*
    from {each_range}
    cross join lateral (
        select id, task, priority, due, held_limit, held_key from rota_jobs where {in_range} order by due, id limit :limit
    ) as j
    limit :limit
) as first
where exists (select 1 from freed)

-- fragment: range_has_job
-- True if a job is queued in the range `r`, and otherwise null.
(select true from rota_jobs where {in_range} order by due, id limit 1)

-- fragment: queued_queues_in_ranges
-- The queues that have jobs to claim.
select distinct queue as name from ({ranges}) as r where {range_has_job}

-- fragment: worker_has_jobs_in_ranges
(select true from ({ranges}) as r where (w.queues is null or w.queues::jsonb ? r.queue) and {range_has_job} limit 1)

-- fragment: is_scheduled_in_ranges
-- Whether a job is scheduled, with a lower bound that skips dead entries. The bound is the survey's `first_due`, or the
-- earliest due time among the scheduled jobs that have changed since the survey, whichever is earlier.
state = 'scheduled' and due >= (select least(:first_due, min(due)) from {changed_jobs} where state = 'scheduled')

-- fragment: may_expire_in_ranges
-- Whether a waiting job can expire, with a lower bound as in `is_scheduled_in_ranges`. The upper bound excludes nothing.
-- Without it, the planner expects a third of the table to match, and may scan the table.
expires_at >= (select least(:first_expiry, min(expires_at)) from {changed_jobs}) and expires_at <= (select 9223372036854775807)
and worker is null

-- fragment: link_spans
-- The spans of transaction ids that pending links can have, without overlaps.
-- A pending link was changed either from `first_link` on, or by an earlier transaction that was still open during the survey.
(
    select xid as first, xid as last from ({ended_since}) as late where xid < :first_link::bigint
    union all
    select :first_link::bigint, 9223372036854775807
    offset 0
) as span

-- fragment: is_pending_in_span
-- Whether a link is pending, and was changed by a transaction in `span`.
{link_is_pending} and changed_by >= span.first and changed_by <= span.last

-- fragment: first_link
-- The lowest `changed_by` of a pending link.
select changed_by from rota_links where changed_by is not null and {link_is_pending} order by 1 limit 1

-- fragment: first_link_in_ranges
select l.changed_by
from {link_spans}
cross join lateral (select changed_by from rota_links where {is_pending_in_span} order by changed_by limit 1) as l
order by 1 limit 1

-- fragment: any_pending_link_in_ranges
select 1
from {link_spans}
cross join lateral (select 1 from rota_links where {is_pending_in_span} order by changed_by limit 1) as l
limit 1

-- name: lock_pending_links_in_ranges
-- Like `lock_pending_links`, in the order in which they became pending.
select l.*
from {link_spans}
cross join lateral (
    select {pending_link_columns} from rota_links where {is_pending_in_span} and {link_is_unshielded}
    order by changed_by limit :limit for update skip locked
) as l
limit :limit
