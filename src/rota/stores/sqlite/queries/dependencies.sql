-- SQLite's queries for dependencies, steps and sequences. The write lock excludes other writers, so nothing else is locked.

-- name: await_unlocked
-- The same as `await`.
update rota_jobs set awaited = true where id in :ids;
select json_group_array(json_array(id)) as packed
from rota_jobs
where id in :ids

-- name: await_committed
-- The same as `await`.
update rota_jobs set awaited = true where id in :ids;
select json_group_array(json_array(id)) as packed
from rota_jobs
where id in :ids

-- name: lock_halted
-- No-op: `put_links` needs no lock to open a link to a halted job.
select 1 where false

-- name: await_briefly_locked
-- No-op.
select 1 where false

-- name: put_links
-- Store links, each in the stage that its parent's state calls for: [job, name, n, parent, strict, output, awaited]. A link
-- whose parent is gone keeps the outcome that it had. With `count`, one that has ended and cancels nothing is counted.
insert into rota_links (job, name, n, parent, is_strict, output, stage, outcome, reason, result)
select json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]'), json_extract(value, '$[3]'),
       json_extract(value, '$[4]'), json_extract(value, '$[5]'),
       case when h.id is null and json_extract(value, '$[6]') then 'open'
            when json_extract(value, '$[2]') = 0 and {is_halted} then 'open'
            when :count and json_extract(value, '$[2]') > 0
                 and (h.state = 'succeeded' or (h.state is not null and not json_extract(value, '$[4]'))) then 'counted'
            else 'ended' end,
       h.state, case when h.state <> 'succeeded' then h.reason end, case when json_extract(value, '$[5]') then h.result end
from json_each(:entries)
left join rota_history as h on h.id = json_extract(value, '$[3]')
where true
on conflict (job, name, n) do update
set parent = excluded.parent, stage = excluded.stage,
    outcome = case when excluded.stage = 'open' then null else coalesce(excluded.outcome, outcome) end,
    reason = case when excluded.stage = 'ended' and excluded.outcome is null then reason else excluded.reason end,
    result = case when excluded.stage = 'ended' and excluded.outcome is null then result else excluded.result end

-- name: lock_pending_links
-- The links that `promote` has to settle, each with its row's address.
select json_group_array(json_array(rowid, job, name, n, parent, is_strict, output, stage, outcome, reason)) as packed
from (select rowid, * from rota_links where stage in ('new', 'ended', 'abandoned') order by job limit :limit)

-- name: lock_linked
-- Those of these jobs that are unfinished, each with whether it is running and whether it could be locked.
select json_group_array(json_array(id, worker is not null, true)) as packed
from rota_jobs
where id in :ids

-- name: set_stage
-- Set the stage of the links at these addresses.
update rota_links set stage = :stage where rowid in :rowids

-- name: subtract_waits
-- Count links of these jobs: the number by id.
update rota_jobs set waits = waits - counted.value from json_each(:entries) as counted where rota_jobs.id = counted.key

-- name: lock_sequences
-- No-op.
select 'read committed'

-- name: last_tickets
-- The halted job and the last unfinished job of each of these sequences, with their tickets.
select json_group_array(json_array(sequence, id, ticket)) as packed
from (
    select j.sequence, j.id, j.ticket
    from json_each(:names) as s cross join rota_jobs as j
    where j.rowid = (select rowid from rota_jobs where sequence = s.value order by ticket desc limit 1)
    union all
    select sequence, id, ticket from rota_history where {is_halted} and sequence in :names
)

-- name: set_tickets
-- Give these jobs their places: [sequence, ticket] by id.
update rota_jobs
set sequence = json_extract(place.value, '$[0]'), ticket = json_extract(place.value, '$[1]')
from json_each(:entries) as place
where rota_jobs.id = place.key

-- name: keep_dropped_outcomes
-- Keep the outcomes of the jobs with followers that `drop` is about to delete. The entries are those of `end_dropped_links`.
{insert_kept}
       j.id, j.id || ' ' || j.task, coalesce(json_extract(:entries, '$."' || j.id || '"[{end.state}]'), 'succeeded'),
       json_extract(:entries, '$."' || j.id || '"[{end.reason}]'), json_extract(:entries, '$."' || j.id || '"[{end.result}]')
from json_each(:ends) as e cross join rota_jobs as j
where (select true from rota_links where parent = e.key and n > 0 limit 1)
  and j.id = e.key and j.worker = :worker and j.claim = json_extract(e.value, '$[{end.claim}]')
{replace_kept}

-- name: end_dropped_links
-- Give the links whose parents `drop` has just deleted their outcomes: an `End` by id, unless
-- the job succeeded without a result.
update rota_links
set outcome = coalesce(json_extract(:entries, '$."' || parent || '"[{end.state}]'), 'succeeded'),
    reason = case when json_extract(:entries, '$."' || parent || '"[{end.state}]') <> 'succeeded'
                  then json_extract(:entries, '$."' || parent || '"[{end.reason}]') end,
    result = case when output then json_extract(:entries, '$."' || parent || '"[{end.result}]') end
where exists (select 1 from rota_links where stage in ('new', 'ended', 'abandoned'))
  and parent in :ids and +stage = 'ended' and outcome is null

-- name: load_links
-- Import links: [job, name, n, parent, strict, output, outcome, result, reason, arrival, stage, position].
insert into rota_links (job, name, n, parent, is_strict, output, outcome, result, reason, arrival, stage, position)
select json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]'), json_extract(value, '$[3]'),
       json_extract(value, '$[4]'), json_extract(value, '$[5]'), json_extract(value, '$[6]'), json_extract(value, '$[7]'),
       json_extract(value, '$[8]'), json_extract(value, '$[9]'), json_extract(value, '$[10]'), json_extract(value, '$[11]')
from json_each(:entries)

-- name: link_unseen_predecessor
-- No-op: a transaction that writes sees every job.
select 1 where false
