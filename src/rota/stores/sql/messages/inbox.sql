-- The named queries for messages, and for jobs that continue as new.

-- name: inbox_size
-- The size of the unread messages with this name, each counted with `:number` bytes besides its value.
select coalesce(sum(length(result) + :number), 0) from rota_links where job = :job_id and name = :name

-- name: lock_inbox
-- Make the senders of one name take turns, without a lock on the job. A transaction whose snapshot lacks a message fails here.
insert into rota_links (job, name, n, is_strict, output, stage, outcome)
values (:job_id, :name, 1, false, false, 'counted', 'succeeded')
on conflict (job, name, n) do update set stage = excluded.stage

-- name: lock_key
-- Make those who deliver a key's messages take turns. Another insert of this row waits for the transaction, even after
-- `delete_kept`. Advisory locks would run out in a transaction that posts to thousands of keys.
insert into rota_links (job, name, n, is_strict, output, stage, outcome)
values ({no_job}, :name, 1, false, false, 'counted', 'succeeded')
on conflict do nothing

-- name: insert_message
-- Append a message to a locked inbox. The link is pending until the job has been woken. Its number also follows those of the
-- envelopes `:mark`, which outlast their messages if the job has just been deleted.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
values (
    :job_id, :name, 1 + coalesce((select max(n) from rota_links where job = :job_id and name in (:name, :mark)), 0), false,
    false, 'ended', 'succeeded', :result, {next_arrival}
)
returning n, arrival + 0

-- name: count_message
-- Note that a message, and its envelope `:mark`, have woken their job.
update rota_links set stage = 'counted' where job = :job_id and name in (:name, :mark) and n = :number

-- name: message_arrivals
-- The arrivals of these jobs' signals and messages, and the ids of the messages with their values.
select job, name, arrival, case when name like :name || '%' then coalesce(result, 'null') end
from rota_links
where job in :ids and arrival is not null

-- name: take_message
-- Make the oldest message of an inbox the signal of a wait, unless that has one or has timed out.
update rota_links set name = :wait_name, n = 1, stage = 'counted'
where job = :job_id and name = :name and n = (select min(n) from rota_links where job = :job_id and name = :name)
  and (select true from rota_links where job = :job_id and name = :wait_name and n = 1) is null
returning arrival

-- name: open_envelope
-- Delete the envelope of the message with this arrival.
delete from rota_links where job = :job_id and name = :name and arrival = :until

-- name: insert_envelope
-- Store the envelope of a message. It is pending like the message.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
values (:job_id, :name, :number, false, false, 'ended', 'succeeded', :result, :until)

-- name: abandon_envelopes
-- Do what the trigger `rota_job_ended` does, for finished jobs that have got an envelope since or are about to be deleted.
update rota_links set stage = 'abandoned', outcome = {ended_state}
where job in :ids and name like '%' || :name and stage <> 'abandoned'

-- fragment: ended_state
-- The final state of a link's job. One that is no longer stored counts as succeeded.
coalesce((select state from rota_history where id = rota_links.job), 'succeeded')

-- name: abandoned_envelopes
-- The first abandoned envelope of each inbox of all jobs. Only the primary key can serve the subquery, which therefore stops
-- at once. A join with the grouped envelopes may be planned as a loop over all of them.
select {abandoned_columns}
from rota_links
where {is_abandoned_envelope}
  and n + 0 = (
      select n from rota_links as e
      where e.job = rota_links.job and e.name = rota_links.name and e.stage || '' in ('new', 'ended', 'abandoned')
      order by n
      limit 1
  )

-- name: abandoned_envelopes_of
-- The abandoned envelopes of these jobs.
select {abandoned_columns} from rota_links where {is_abandoned_envelope} and job in :ids

-- fragment: abandoned_columns
-- An envelope, with how its job ended and whether that job is still stored.
cast(job as text), name || '', n + 0, result || '', arrival + 0,
case when stage = 'abandoned' then outcome || '' else {ended_state} end,
coalesce((select 1 from rota_history where id = rota_links.job), (select 1 from rota_jobs where id = rota_links.job), 0)

-- fragment: is_abandoned_envelope
-- Whether a link is a pending envelope of a job that has ended.
stage in ('new', 'ended', 'abandoned') and name like '%' || :name
and (stage = 'abandoned' or (select 1 from rota_jobs where id = rota_links.job) is null)

-- name: move_envelopes
-- Give all abandoned envelopes of a job to a new one. Their numbers and arrivals stay.
update rota_links set job = :successor, stage = 'counted', outcome = 'succeeded'
where job = :job_id and stage in ('new', 'ended', 'abandoned') and name like '%' || :name
  and (stage = 'abandoned' or (select 1 from rota_jobs where id = :job_id) is null)

-- name: unpack_envelopes
-- Store the messages of these envelopes of that new job in the inbox `:wait_name`. A job that is not kept has lost its own.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
select job, :wait_name, n, false, false, 'counted', 'succeeded', {envelope.value}, arrival
from rota_links
where job = :successor and name = :name

-- name: unpack_envelope_ids
-- Store the ids of the messages in all its envelopes.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
select job, {envelope.posted}, 1, false, false, 'counted', 'succeeded', {envelope.lasting_key}, arrival
from rota_links
where job = :successor and name like '%' || :name and {envelope.posted} is not null
on conflict do nothing

-- name: delete_moved
-- Delete the links of a job that the new one now has.
delete from rota_links where job = :job_id and (name, n) in (select name, n from rota_links where job = :successor)

-- name: keep_envelope
-- Leave a pending envelope with its job.
update rota_links set stage = 'counted', outcome = 'succeeded'
where job = :job_id and name = :name and n = :number and stage <> 'counted'
returning 1

-- name: delete_message
-- Delete an unread message or its envelope.
delete from rota_links where job = :job_id and name = :name and n = :number and arrival = :until
returning 1

-- name: brief_locks
-- Let the transaction fail rather than wait long for another, where the database can.
select 1

-- name: unread_messages
-- The first of a job's unread messages.
select {link_columns} from rota_links where job = :job_id and name like '%' || :name order by job, name, n
limit :limit

-- fragment: continues
-- Whether the job may continue as new: this claim is current, and it is not being cancelled.
(select true from rota_jobs where id = :job_id and worker = :worker and claim = :number and not cancelling)

-- name: continue_job
-- Give a running job new arguments, a version and all its attempts, if this claim is current and it is not being cancelled.
update rota_jobs
set args = :args, excused = claim - 1, losses = 0, spared = null, version = :job_version, progress = null,
    waits = case when waits is not null then 0 end
where id = :job_id and worker = :worker and claim = :number and not cancelling

-- name: continue_attempts
-- Delete the records of that job's attempts.
delete from rota_attempts where job = :job_id and {continues}

-- name: continue_steps
-- Delete that job's steps with their signals and the links to their children, and the links with these names. The signals of the
-- waits `:kept_names` stay.
delete from rota_links
where job = :job_id and {continues}
  and name in (select name from rota_links where job = :job_id and position is not null union all {listed_names})
  and not (name in :kept_names and n = 1 and outcome = 'succeeded')

-- name: continue_signal
-- Store one of that job's signals under another name.
update rota_links set name = :wait_name where job = :job_id and name = :name and n = 1 and {continues}

-- name: continue_ids
-- Detach the ids, whose names begin with `:name`, of the messages that this job no longer has. An arrival may be used again.
update rota_links set arrival = null
where job = :job_id and name like :name || '%' and arrival is not null and {continues}
  and arrival not in (select arrival from rota_links where job = :job_id and name not like :name || '%' and arrival is not null)

-- name: continue_stream
-- Delete the items of one of that job's streams that come before item `:until`.
delete from rota_links where job = :job_id and name = :name and n < :until and {continues}

-- name: continue_last_item
-- Delete the value of that item. Its link shows readers that nothing before it was lost.
update rota_links set result = null where job = :job_id and name = :name and n = :until and {continues}

-- name: continue_mark
-- Store link 1 of this name for that job.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result)
select :job_id, :name, 1, false, false, 'counted', 'succeeded', :result where {continues}
on conflict (job, name, n) do update set result = excluded.result
