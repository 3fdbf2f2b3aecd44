-- The named queries for signals and streams. A signal, or an item of a stream, is a link with a number from 1 up and no parent.
--
-- A name ends in a tag that shows its kind. `:signal`, `:gather` and `:stream` are such endings, so `name like '%' || :signal`
-- selects the links of signals. Link 0 of a signal's name is the job's wait for it. Link 1 is the signal if its outcome is
-- 'succeeded', and otherwise the wait's timeout. A mark is a link that records a fact about a wait. A gather is a step that
-- enqueues child jobs and waits for them.
--
-- In a condition, `|| ''` or `+ 0` after a column changes no value. It keeps the planner from using an index on that column.
--
-- `(select true from ...)` is like `exists`, but the planner cannot turn it into a join. It is null if there is no row, so
-- `(select true from ...) is null` is like `not exists`.

-- fragment: next_arrival
-- The arrival of a job's next signal or message. It is the current time, unless the job's latest arrival is at or after the
-- current time. Then it is that arrival plus one. Senders whose transactions overlap may get the same arrival.
--
-- `name >= ' '` skips the records of message ids, whose names begin with a control character. A long conversation has many such
-- records.
coalesce((select max(arrival) + 1 from rota_links where job = :job_id and name >= ' ' and arrival >= :now), :now)

-- name: insert_signal
-- Store a signal to an unfinished job, unless the job has that signal or its timeout. This takes no lock on the job. The link
-- is pending, in the stage 'ended', until the job has been woken.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
select id, :name, 1, false, false, 'ended', 'succeeded', :result, {next_arrival} from rota_jobs where id in :ids
on conflict do nothing
returning 1

-- name: has_signal
-- Whether a job has this signal or its timeout.
select 1 from rota_links where {is_named_link} and n = 1

-- name: delete_unusable_signal
-- Delete a signal that has the mark `:rejected`, or a timeout whose error was not caught and so lacks the mark `:caught`.
delete from rota_links
where {is_named_link} and n = 1 and (
    (select true from rota_links where job = :job_id and name = :rejected and n = 0)
    or (outcome <> 'succeeded' and (select true from rota_links where job = :job_id and name = :caught and n = 0) is null)
)

-- name: keep_signal
-- Store a signal to a locked job that has finished or is being retried, unless the job has that signal or its timeout. The link
-- gets no arrival. inbox.py also uses this query to store the record of a message's id, without a lock on the job.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result)
values (:job_id, :name, 1, false, false, 'counted', 'succeeded', :result)
on conflict do nothing
returning 1

-- name: late_signal
-- Store a new signal, with an arrival, to a locked job that has finished, unless the job has that signal or its timeout.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result, arrival)
values (:job_id, :name, 1, false, false, 'counted', 'succeeded', :result, {next_arrival})
on conflict do nothing
returning 1

-- name: set_arrival
-- Set the arrival of link 1 of this name to `:until`.
update rota_links set arrival = :until where {is_named_link} and n = 1

-- name: first_links
-- For each of these names, the job's first link after link 0.
with wanted (name) as ({listed_names})
select {link_columns}
from rota_links
where job = :job_id
  and (name, n) in (select name, (select min(n) from rota_links where job = :job_id and name = wanted.name and n > 0) from wanted)

-- name: count_signal
-- Note that a signal has woken its job.
update rota_links set stage = 'counted' where {is_named_link} and n = 1

-- name: job_state
-- The state of a job.
select {job_state} from rota_jobs where id in :ids
union all
select state from rota_history where id in :ids

-- name: wake
-- Wake these locked jobs, and return for each whether it is now queued. Waking queues a job that is listening for a signal or a
-- child. It marks a running job as `woken`, so that the job does not begin such a wait.
--
-- `:name` is null, or names a gather. With a gather, a job is woken only if all children of that gather have finished.
--
-- Setting `waits` marks a job as having links, so that the trigger deals with them when the job ends.
update rota_jobs
set state = case when {is_listening} then 'queued' else state end,
    due = case when {is_listening} then :now else due end,
    not_before = case when {is_listening} then null else not_before end,
    woken = case when worker is not null then true end,
    waits = coalesce(waits, 0)
where id in :ids
  and (:name is null or ((worker is not null or {is_listening}) and {gather_has_finished}))
returning id, worker is null and listening and state = 'queued'

-- fragment: gather_has_finished
-- Whether a job has counted all its links to the children of the gather `:name`. The search begins at the last child, which is
-- the likeliest to be unfinished, because children mostly finish in order.
(waits = 0
 or (select n from rota_links
     where job = rota_jobs.id and name = :name and parent is not null and stage <> 'counted'
     order by n desc limit 1) is null)

-- fragment: is_listening
(listening and state || '' = 'scheduled' and worker is null)

-- name: last_items
-- The last link of each of a job's streams.
select {link_columns}
from rota_links
where job = :job_id and (name, n) in (select name, max(n) from rota_links where job = :job_id and {is_item} group by name)

-- fragment: is_item
name like '%' || :stream

-- name: delete_waits
-- Delete the waits of these jobs that got no signal, together with their timeouts, and return their names. A wait stays if the
-- task caught its error. `:name` is the tag of a caught error. The error is saved under the wait's name, with that tag in place
-- of the wait's own tag.
delete from rota_links as l
where job in :ids and (name like '%' || :signal or name like '%' || :gather)
  and (select true from rota_links where job = l.job and name = l.name and n = 1 and outcome = 'succeeded') is null
  and (select true from rota_links where job = l.job and n = 0 and name = {untagged_name} || :name) is null
returning job, name

-- fragment: untagged_name
-- The name of the wait `l` without its tag, which is `:signal` or `:gather`.
substr(l.name, 1, length(l.name) - length(case when l.name like '%' || :signal then :signal else :gather end))

-- name: delete_rejections
-- Delete the marks on the signals that these jobs rejected, and return each mark's job and name. `:name` is the marks' tag.
delete from rota_links where job in :ids and name like '%' || :name
returning job, name

-- name: clear_items
-- Delete the values of a stream's items from number `:number` to number `:until`. Their links stay, so that readers find no
-- gap.
update rota_links set result = null where {is_named_link} and n between :number and :until

-- name: clear_streams
-- Delete the values of these jobs' stream items. This runs after `delete_steps`, which has deleted all items except the last of
-- each stream. The last item's link stays, so that no number is used twice.
update rota_links set result = null where job in :ids and {is_item}

-- name: signal_waits
-- The longest waits for signals, found through the index rota_jobs_begun.
with j as materialized (select id, task, queue, due, created_at from rota_jobs where {is_listening} order by id)
{longest_waits}

-- fragment: is_wait
name like '%' || :signal and n = 0

-- fragment: cancel_mark
-- The name of a cancel mark of the wait `l`, without the number at its end.
(:seen || l.name || :separator)

-- fragment: longest_waits
-- The waits of the jobs `j` that have no signal and are not cancelled, longest first.
--
-- A task adds a cancel mark when it cancels a wait, and another when it calls the cancelled wait again. So a wait with an odd
-- number of marks is cancelled. The marks are numbered from 0. The `case` looks up marks 0 and 1 directly, and counts the marks
-- only if both exist.
select j.id, j.task, j.queue, l.name, l.result,
       coalesce((select ended_at from rota_attempts where job = j.id order by claim desc limit 1), j.created_at) as since,
       case when j.due < :never then j.due end
from j {join_waits}
where (select true from rota_links where job = j.id and name = l.name and n = 1) is null
  and case
      when (select true from rota_links where job = j.id and name = {cancel_mark} || '0' and n = 0) is null then true
      when (select true from rota_links where job = j.id and name = {cancel_mark} || '1' and n = 0) is null then false
      else (select count(*) & 1 from rota_links where job = j.id and substr(name, 1, length({cancel_mark})) = {cancel_mark}) = 0
  end
order by since, j.id, l.name
limit :limit
