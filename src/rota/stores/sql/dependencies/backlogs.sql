-- The named queries that inspect sequences. `queries.sql` explains links and the idioms that steer the planner.
--
-- A sequence's head is the job that has halted it, or else its first unfinished job. Its backlog is the jobs behind the head.

-- name: first_sequences
-- The backlogs of the first `:limit` sequences by name. Each step of the recursion skips a whole sequence in the index.
with recursive walk (name, number) as (
    select (select sequence from rota_jobs where sequence is not null order by sequence limit 1), 1
    union all
    select (select sequence from rota_jobs where sequence > walk.name order by sequence limit 1), number + 1
    from walk
    where name is not null and number < :limit
), chosen as (
    select name from walk where name is not null
), {chosen_backlogs}

-- name: due_sequences
-- The backlogs of `:limit` sequences whose head is running, about to be released, queued or held. A long wait of a queued or
-- held head is reported anyway, so those come last. Among them, a head that is `awaited` is likely to have a backlog, and the
-- oldest is likely to have the oldest backlog. Each state is read through its own index.
with due as (
    select sequence, worker is null as is_idle, awaited, created_at from rota_jobs where state = 'queued' and sequence || '' > ''
    union all
    select sequence, worker is null, awaited, created_at from rota_jobs where state = 'held' and sequence || '' > ''
    union all
    select (select sequence from rota_jobs where id = l.job), false, true, 0
    from (select job from rota_links where {link_is_pending} and n = 0 order by job limit :limit) as l
), chosen as (
    select sequence as name from due where sequence is not null order by is_idle, awaited is null, created_at limit :limit
), {chosen_backlogs}

-- fragment: chosen_backlogs
-- The rest of a query whose `chosen` has the names of sequences. A row has the name, the fields of a `Head`, and the other
-- fields of a `SequenceBacklog`. A sequence without a backlog has a row too, with zero jobs.
fronts as materialized (
    select name,
           (select id from rota_history where {is_halted} and sequence = c.name order by ticket limit 1) as halted_id,
           (select id from rota_jobs where sequence = c.name order by ticket limit 1) as first_id,
           (select id from rota_jobs where sequence = c.name order by ticket limit 1 offset 1) as second_id,
           (select count(*) from rota_jobs where sequence = c.name) as jobs
    from chosen as c
)
select f.name, coalesce(h.id, j.id), coalesce(h.queue, j.queue), coalesce(h.task, j.task),
       case when h.id is not null then h.state when j.worker is not null then 'running' else j.state end,
       coalesce(h.claim - h.excused, j.claim - j.excused),
       coalesce(h.due, case when {awaits_release} then coalesce(j.not_before, j.created_at) else j.due end),
       case when h.id is null then f.jobs - 1 else f.jobs end, b.queue, b.task, coalesce(b.not_before, b.created_at)
from fronts as f
left join rota_jobs as j on j.id = f.first_id
left join rota_history as h on h.id = f.halted_id
left join rota_jobs as b on b.id = case when f.halted_id is null then f.second_id else f.first_id end

-- fragment: awaits_release
-- Whether the head `j` waits for nothing but the link to its finished predecessor, which `promote` has yet to count.
j.due = :never and j.waits = 1
and (select stage in ('new', 'ended') from rota_links where job = j.id and name = '' and n = 0)

-- name: sequence_position
-- The head of an unfinished job's sequence, and the number of jobs before that job.
select coalesce(
           (select id from rota_history where {is_halted} and sequence = j.sequence order by ticket limit 1),
           (select id from rota_jobs where sequence = j.sequence order by ticket limit 1)
       ),
       (select count(*) from rota_history where {is_halted} and sequence = j.sequence)
       + (select count(*) from rota_jobs where sequence = j.sequence and ticket < j.ticket)
from rota_jobs as j
where id = :job_id and sequence || '' > ''
