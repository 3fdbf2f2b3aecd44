-- The named queries for dependencies, steps and sequences that every database runs. Migration 0016 describes the tables.
--
-- A job that waits is scheduled for `NEVER`, which is 253370764800000000. A link that has ended without an outcome had a parent
-- that was deleted.

-- name: links_pending
-- Whether `promote` has links to settle.
select 1 from rota_links where stage in ('new', 'ended', 'abandoned') order by job limit 1

-- fragment: link_columns
job, name, n, parent, is_strict, output, stage, outcome, result, reason

-- name: links
-- A page of a job's links.
select
    -- include: link_columns
from rota_links
where job = :job_id and (name, n) > (:name, :number)
order by job, name, n
limit :limit

-- name: named_links
-- A page of a job's links with one name.
select
    -- include: link_columns
from rota_links
where job = :job_id and name = :name and n > :number
order by job, name, n
limit :limit

-- name: steps
-- A job's steps in the order in which they were saved.
select
    -- include: link_columns
from rota_links
where job = :job_id and position is not null
order by job, position

-- name: dump_links
-- The links of these jobs: those to their parents, and then each step with the links to its children.
select
    -- include: link_columns
from rota_links as l
where job in :ids
order by job, coalesce((select position from rota_links where job = l.job and name = l.name and n = 0), 0), n

-- name: link_sizes
-- The approximate size of each of these jobs' links.
select job, cast(sum(200 + coalesce(length(result), 0) + coalesce(length(reason), 0)) as bigint)
from rota_links
where job in :ids
group by job

-- name: dump_tickets
-- The places of these jobs in their sequences.
select id, ticket from rota_jobs where id in :ids and sequence is not null

-- name: followers
-- A page of the jobs that have a link to a parent. An abandoned link may outlast its job.
select distinct job
from rota_links as l
where parent = :job_id and job > :before
  and coalesce((select true from rota_jobs where id = l.job), (select true from rota_history where id = l.job))
order by job
limit :limit

-- name: waiting
-- The number of each job's links to parents: all, those that succeeded, and those that have finished.
select job, count(*), count(*) filter (where stage in ('ended', 'counted') and outcome = 'succeeded'),
       count(*) filter (where stage in ('ended', 'counted'))
from rota_links
where job in :ids and parent is not null and (:name is null or name = :name)
group by job

-- name: adopt_linked
-- Mark those of these jobs as having links that were just inserted, and return their ids. A resent job is marked already.
update rota_jobs set waits = 0 where id in :ids and waits is null
returning id || ''

-- name: await
-- Mark those of these jobs that are unfinished as awaited, and return their ids. The row is written even if it has the mark, so
-- that a transaction with an older snapshot cannot finish the job without seeing its new links.
update rota_jobs set awaited = true where id in :ids
returning id || ''

-- name: unfinished_ids
-- Those of these jobs that are unfinished.
select id from rota_jobs where id in :ids

-- name: missing_parent
-- A link of these jobs whose parent was not found.
select job || '', parent || '' from rota_links where job in :ids and n > 0 and stage = 'ended' and outcome is null limit 1

-- name: count_waits
-- Count the links that these jobs, which have no worker, must wait for.
update rota_jobs
set waits = (select count(*) from rota_links where job = rota_jobs.id and stage <> 'counted')
where id in :ids

-- name: begin_waiting
-- Make those of these jobs wait that have links to wait for.
update rota_jobs
set state = 'scheduled', not_before = due, due = 253370764800000000
where id in :ids and waits > 0

-- name: release_linked
-- Queue or schedule those of these jobs that have nothing left to wait for, and return whether each is queued.
update rota_jobs
set state = case when not_before > :now then 'scheduled' else 'queued' end,
    due = case when not_before > :now then not_before else :now end, not_before = null
where id in :ids and waits = 0 and due = 253370764800000000 and worker is null
returning state = 'queued'

-- name: end_new_links
-- Copy the outcomes of these finished jobs, which are about to be deleted, to the links that do not have them yet.
update rota_links
set stage = 'ended',
    (outcome, reason, result) = (
        select state, case when state <> 'succeeded' then h.reason end, case when output then h.result end
        from rota_history as h
        where id = parent
    )
where parent in :ids and stage = 'new'

-- name: delete_links
-- Delete the links of these finished jobs. An abandoned link is deleted once its parent has been cancelled.
delete from rota_links where job in :ids and stage <> 'abandoned'

-- name: abandon_children
-- Make the deletion of these unfinished jobs cancel the children of their steps, which the trigger does for a cancelling job.
update rota_jobs set cancelling = true where id in :ids and waits > 0

-- name: delete_steps
-- Delete the steps of these jobs, and the links to their children.
delete from rota_links where job in :ids and name > ''

-- name: lock_claim
-- Whether this claim is current. The job is locked until the transaction ends.
select 1 from rota_jobs where id in :ids and worker = :worker and claim = :number

-- name: insert_step
-- Save a step, unless it exists.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, position)
values (:job_id, :name, 0, false, false, 'counted', 'succeeded', :result,
        1 + coalesce((select position from rota_links where job = :job_id and position is not null order by position desc limit 1), 0))
on conflict do nothing
returning 1

-- name: add_waits
-- Add to the number of links that a running job has not counted.
update rota_jobs set waits = coalesce(waits, 0) + :number where id = :job_id

-- name: linked_jobs
-- Those of these unfinished jobs that have links or a sequence.
select id
from rota_jobs as j
where id in :ids and (sequence is not null or (select true from rota_links where job = j.id limit 1))
order by id

-- name: finished_sequences
-- The sequences of these finished jobs.
select id, sequence from rota_history where id in :ids and sequence is not null

-- name: reopen_links
-- Lock the links of these jobs that a retry has to look at again, and return them.
update rota_links
set stage = 'new'
where job in :ids and n > 0 and (stage <> 'counted' or outcome is null or outcome <> 'succeeded')
returning job, name, n, parent, is_strict, output

-- name: delete_predecessors
-- Delete the links of these jobs to their predecessors in a sequence.
delete from rota_links where job in :ids and name = '' and n = 0

-- name: predecessors
-- The nearest earlier unfinished job in the sequence of each of these jobs, if there is one.
select id, (select e.id from rota_jobs as e where e.sequence = j.sequence and e.ticket < j.ticket order by e.ticket desc limit 1)
from rota_jobs as j
where id in :ids and sequence is not null
