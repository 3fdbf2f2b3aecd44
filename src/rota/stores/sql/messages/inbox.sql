-- The named queries for messages, and for jobs that continue as new.
--
-- Messages are rows of rota_links. An inbox is the rows of one job and name, numbered by `n`. A message that was posted to a
-- key also has an envelope: a row with the same number, under another name. If a message has an id, a third row records the id.
-- All three rows have the same `arrival`, which the queries for messages take as `:until`.
--
-- A name ends in a tag that shows its kind, so `name like '%' || :name` selects all links of one kind. A link is pending in the
-- stages 'new', 'ended' and 'abandoned', and settled in the stage 'counted'.
--
-- When a job ends, its envelopes are marked as abandoned, and wait to be delivered to the key's next job. A job that is not
-- kept is deleted as soon as it ends. Its messages are deleted with it, but its abandoned envelopes stay.
--
-- In a condition, `|| ''` or `+ 0` after a column changes no value. It keeps the planner from using an index on that column. In
-- a result, `|| ''` or `+ 0` keeps the column converters of the caller's connection from applying, and turns a UUID into text.
--
-- `(select true from ...)` is like `exists`, but the planner cannot turn it into a join. It is null if there is no row, so
-- `(select true from ...) is null` is like `not exists`.

-- name: inbox_size
-- The total size of the unread messages with this name. Each message counts as the length of its value plus `:number`.
select coalesce(sum(length(result) + :number), 0) from rota_links where {is_named_link}

-- name: lock_inbox
-- Serialize the senders to one inbox, without a lock on the job. Every sender writes this row. The update changes nothing, but
-- takes the row's lock. If a transaction reads from one snapshot, and another sender has committed since that snapshot, the
-- write fails. So no sender goes on without seeing the earlier messages.
insert into rota_links (job, name, n, is_strict, output, stage, outcome)
values (:job_id, :name, 1, false, false, 'counted', 'succeeded')
on conflict (job, name, n) do update set stage = excluded.stage

-- name: lock_key
-- Serialize the transactions that deliver a key's messages. Another insert of this row waits until this transaction ends,
-- even after `delete_kept` has deleted the row. Postgres's advisory locks are not used, because they would run out in a
-- transaction that posts to thousands of keys.
insert into rota_links (job, name, n, is_strict, output, stage, outcome)
values ({no_job}, :name, 1, false, false, 'counted', 'succeeded')
on conflict do nothing

-- name: insert_message
-- Append a message to a locked inbox. The link is pending until the job has been woken.
--
-- `:mark` is the name of the inbox's envelopes. The new number is above the numbers of both the messages and the envelopes,
-- because only the envelopes are left if the job has just been deleted.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
values (
    :job_id, :name,
    1 + coalesce((
        select max(n) from (
            select max(n) as n from rota_links where {is_named_link}
            union all
            select max(n) from rota_links where job = :job_id and name = :mark
        ) as highest
    ), 0),
    false, false, 'ended', 'succeeded', :result, {next_arrival}
)
returning n, arrival + 0

-- name: count_message
-- Settle a message and its envelope, whose name is `:mark`, because their job has been woken.
update rota_links set stage = 'counted' where job = :job_id and name in (:name, :mark) and n = :number

-- name: message_arrivals
-- The links of these jobs that have an arrival: signals, messages, and the records of the messages' ids. The name of such a
-- record begins with `:name`. The last column has a record's value as JSON, and is null for the other links.
select job, name, arrival, case when name like :name || '%' then coalesce(result, 'null') end
from rota_links
where job in :ids and arrival is not null

-- name: take_message
-- Make the oldest message of an inbox the signal (link 1) of a wait, unless the wait has a signal or has timed out.
update rota_links set name = :wait_name, n = 1, stage = 'counted'
where {is_named_link} and n = (select min(n) from rota_links where {is_named_link})
  and (select true from rota_links where job = :job_id and name = :wait_name and n = 1) is null
returning arrival

-- name: open_envelope
-- Delete the envelope of the message with this arrival. That is the first envelope, if the message has one.
delete from rota_links
where {is_named_link} and n = (select n from rota_links where {is_named_link} and arrival = :until order by n limit 1)

-- name: insert_envelope
-- Store the envelope of a message. It is pending like the message.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
values (:job_id, :name, :number, false, false, 'ended', 'succeeded', :result, :until)

-- name: abandon_envelopes
-- Mark the envelopes of these finished jobs as abandoned, as the trigger `rota_job_ended` does. This is for jobs that have
-- received an envelope since they ended, and for jobs that are about to be deleted.
update rota_links set stage = 'abandoned', outcome = {ended_state}
where job in :ids and name like '%' || :name and stage <> 'abandoned'

-- fragment: ended_state
-- The final state of a link's job. A job that is no longer stored counts as succeeded.
coalesce((select state from rota_history where id = rota_links.job), 'succeeded')

-- name: abandoned_envelopes
-- The first abandoned envelope of each inbox, over all jobs. The columns are those of `abandoned_envelopes_of`. They come from
-- subqueries, because a join may be planned as a loop over all envelopes.
select cast(job as text), name || '', n + 0,
       (select result || '' from rota_links where {is_head}),
       (select arrival + 0 from rota_links where {is_head}),
       (select {envelope_outcome} from rota_links where {is_head}),
       (select {job_is_stored} from rota_links where {is_head})
from (select job, name, min(n) as n from rota_links where {is_abandoned_envelope} group by job, name || '', name) as head

-- fragment: is_head
job = head.job and name = head.name and n = head.n

-- name: abandoned_envelopes_of
-- The abandoned envelopes of these jobs, each with how its job ended and whether that job is still stored.
select cast(job as text), name || '', n + 0, result || '', arrival + 0, {envelope_outcome}, {job_is_stored}
from rota_links
where {is_abandoned_envelope} and job in :ids

-- fragment: envelope_outcome
case when stage = 'abandoned' then outcome || '' else {ended_state} end

-- fragment: job_is_stored
coalesce((select 1 from rota_history where id = rota_links.job), (select 1 from rota_jobs where id = rota_links.job), 0)

-- fragment: is_abandoned_envelope
-- Whether a link is a pending envelope of a job that has ended.
{link_is_pending} and name like '%' || :name
and (stage = 'abandoned' or (select 1 from rota_jobs where id = rota_links.job) is null)

-- name: move_envelopes
-- Give all abandoned envelopes of the job `:job_id` to the new job `:successor`. Their numbers and arrivals stay.
update rota_links set job = :successor, stage = 'counted', outcome = 'succeeded'
where job = :job_id and {link_is_pending} and name like '%' || :name
  and (stage = 'abandoned' or (select 1 from rota_jobs where id = :job_id) is null)

-- name: move_message_ids
-- Give the new job the records of the ids of one inbox's messages that were posted to the key, from the arrival `:until` on.
-- Their names are between `:name` and `:mark`. The record of a message that was posted to the job itself has no value.
update rota_links set job = :successor
where job = :job_id and name > :name and name < :mark and arrival >= :until and result is not null

-- name: move_messages
-- Give the new job those messages of the inbox `:name` whose envelopes it has. `:mark` is the name of the envelopes.
update rota_links set job = :successor, stage = 'counted'
where {is_named_link} and (select true from rota_links as e where e.job = :successor and e.name = :mark and e.n = rota_links.n)

-- name: lacks_messages
-- A row if the job has fewer messages in the inbox `:name` than envelopes named `:mark`.
select 1
where (select count(*) from rota_links where {is_named_link}) < (select count(*) from rota_links where job = :job_id and name = :mark)

-- name: unpack_envelopes
-- Take the messages out of the new job's envelopes named `:name`, and store them in its inbox `:wait_name`.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
select job, :wait_name, n, false, false, 'counted', 'succeeded', {envelope.value}, arrival
from rota_links
where job = :successor and name = :name
on conflict do nothing

-- name: unpack_envelope_ids
-- Record the id of each message in the new job's envelopes named `:name`.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
select job, {envelope.posted}, 1, false, false, 'counted', 'succeeded', {envelope.lasting_key}, arrival
from rota_links
where job = :successor and name = :name and {envelope.posted} is not null
on conflict do nothing

-- name: keep_envelope
-- Settle a pending envelope, which stays with its job. Returns a row if the envelope was pending.
update rota_links set stage = 'counted', outcome = 'succeeded'
where {is_named_link} and n = :number and stage <> 'counted'
returning 1

-- name: delete_message
-- Delete an unread message or its envelope.
delete from rota_links where {is_named_link} and n = :number and arrival = :until
returning 1

-- name: brief_locks
-- Let the transaction fail rather than wait long for a lock. This default does nothing, and a database may override it.
select 1

-- name: unread_messages
-- The first of a job's unread messages.
select {link_columns} from rota_links where job = :job_id and name like '%' || :name order by job, name, n
limit :limit

-- fragment: continues
-- Whether the job may continue as new: this claim is current, and the job is not being cancelled. All the queries below run
-- when a job continues as new.
(select true from rota_jobs where id = :job_id and {is_own_claim} and not cancelling)

-- name: continue_job
-- Give a running job new arguments and a version, and reset its attempts, if this claim is current and the job is not being
-- cancelled.
update rota_jobs
set args = :args, excused = claim - 1, losses = 0, spared = null, version = :job_version, progress = null,
    waits = case when waits is not null then 0 end
where id = :job_id and {is_own_claim} and not cancelling

-- name: continue_attempts
-- Delete the records of the continuing job's attempts.
delete from rota_attempts where job = :job_id and {continues}

-- name: continue_steps
-- Delete the continuing job's steps, with their signals and the links to their children. Also delete the links with the names
-- `:names`. If a wait is named in `:kept_names`, its signal stays.
delete from rota_links
where job = :job_id and {continues}
  and name in (select name from rota_links where job = :job_id and position is not null union all {listed_names})
  and not (name in :kept_names and n = 1 and outcome = 'succeeded')

-- name: continue_signal
-- Rename one of the continuing job's signals.
update rota_links set name = :wait_name where {is_named_link} and n = 1 and {continues}

-- name: continue_ids
-- Clear the arrival in the record of a message's id if the continuing job no longer has that message, because a later message
-- may get the same arrival. The names of these records begin with `:name`.
update rota_links set arrival = null
where job = :job_id and name like :name || '%' and arrival is not null and {continues}
  and arrival not in (select arrival from rota_links where job = :job_id and name not like :name || '%' and arrival is not null)

-- name: continue_stream
-- Delete the items of one of the continuing job's streams that come before the item with the number `:until`.
delete from rota_links where {is_named_link} and n < :until and {continues}

-- name: continue_last_item
-- Delete the value of the item with the number `:until`. Its link stays, to show readers that the items before it were deleted
-- on purpose, and were not lost.
update rota_links set result = null where {is_named_link} and n = :until and {continues}

-- name: continue_mark
-- Store the positions of the continuing job's streams, as link 1 of `:name`.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result)
select :job_id, :name, 1, false, false, 'counted', 'succeeded', :result where {continues}
on conflict (job, name, n) do update set result = excluded.result
