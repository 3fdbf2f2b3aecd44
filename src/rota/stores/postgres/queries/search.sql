-- Postgres's queries for inspecting the store.
--
-- `offset 0` keeps the planner from flattening a subquery into a join.

-- name: unfinished_counts
-- The number of unfinished jobs, their earliest due time and the number of overdue scheduled jobs, by queue, task and state.
-- A running job is stored as a job with a `worker`, and `job_state` reports it as 'running'.
-- Each state is read through its own index, in that index's order, which skips dead rows. After a large backlog, a sequential
-- scan would read the pages of all the backlog's jobs until the next vacuum.
-- A scheduled job never has a worker, so the last part needs only the columns that are in its index.
-- `'' || state` is the exact condition of the partial index `rota_jobs_scheduled_counts`, and so selects that index.
select queue, task, {job_state}, count(*), min(due), 0
from (
    (select queue, task, state, worker, due from rota_jobs where state = 'queued' order by queue, priority desc offset 0)
    union all
    (select queue, task, state, worker, due from rota_jobs where state = 'held' order by held_limit, held_key offset 0)
) as live
group by 1, 2, 3
union all
select queue, task, 'scheduled', count(*), min(due), count(*) filter (where due <= (select :now))
from rota_jobs
where '' || state = 'scheduled'
group by queue, task

-- name: prefer_indexes
-- Make this transaction read jobs along an index, however few rows the planner expects. Sorting stays allowed if `:states`
-- leaves out a final state, because the jobs of a rare state are best read from `rota_history_finished` and sorted.
select set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
       set_config('enable_sort', (not :states @> '{succeeded,failed,cancelled}')::text, true)

-- name: permit_holders
-- Up to `:limit` running jobs that hold a permit of the partition `:key` of the limit `:name`.
with recorded as materialized (
    select permit.job::uuid as id, permit.claim::integer as claim
    from {each_permit}
    where p.name = :name and p.key = :key
)
select distinct j.id from recorded as r join rota_jobs as j on j.id = r.id and j.claim = r.claim where j.worker is not null
order by 1
limit :limit

-- name: begin_recount
-- Allow one recount at a time. Workers need not wait for a recount: it compares the finished jobs with their counters in one
-- snapshot, and appends the differences to the counters.
select pg_advisory_xact_lock(hashtext('rota recount'), hashtext(:channel))

-- fragment: has_pattern
-- The operator that matches a text against a regular expression.
collate "C" ~

-- fragment: has_escape
-- Whether a job's text may hide letters from a pattern: it has a JSON `\u` escape (`chr(92)` is the backslash), or the database
-- is not in UTF-8. In another encoding, a pattern's code points mean other letters.
(strpos(args, chr(92) || 'u') > 0 or strpos(context, chr(92) || 'u') > 0 or (select getdatabaseencoding() <> 'UTF8'))

-- fragment: scan_summary
-- The number of scanned jobs, their lowest and highest id, and the comma-separated ids of the jobs that match.
count(*), min(id::text collate "C"), max(id::text collate "C"), string_agg(id::text, ',') filter (where matches)

-- fragment: owner
-- The first 200 characters of `rota.user` in a job's context.
left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)

-- fragment: job_text
-- The searched values, joined by spaces.
concat_ws(' ', {searched_values})

-- fragment: scan_newest
-- The next jobs of a scan, newest first. Each part repeats the order, because only then does Postgres merge the parts.
({older_unfinished} order by id desc limit :limit)
union all
({older_finished} order by id desc limit :limit)
union all
({older_failed} order by id desc limit :limit)
union all
({older_cancelled} order by id desc limit :limit)
order by id desc
limit :limit

-- fragment: scan_oldest
-- Like `scan_newest`, oldest first.
({newer_unfinished} order by id limit :limit)
union all
({newer_finished} order by id limit :limit)
union all
({newer_failed} order by id limit :limit)
union all
({newer_cancelled} order by id limit :limit)
order by id
limit :limit

-- fragment: is_owned_match
-- Whether a job belongs to `:owner`, matches the filter, and has an id below `:before`. The last line means "the same owner and
-- a lower id". It is written as a range, because with an equality the planner could walk the primary key instead of an owner
-- index.
strpos(context, '"rota.user"') > 0 and {matches_queue_and_task}
and {owner} >= left(:owner, 200) and ({owner}, id) < (left(:owner, 200), :before)

-- fragment: owned_order
-- The sort key with which the owner indexes give the newest jobs first.
{owner} desc, id desc
