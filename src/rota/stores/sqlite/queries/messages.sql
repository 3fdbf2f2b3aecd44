-- SQLite's queries for signals and streams.

-- name: add_links
-- Store those of a job's links without parents that do not exist: [name, n, outcome, result].
-- `where true` keeps SQLite from parsing `on conflict` as the condition of a join.
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result)
select :job_id, json_extract(value, '$[0]'), json_extract(value, '$[1]'), false, false, 'counted', json_extract(value, '$[2]'),
       json_extract(value, '$[3]')
from json_each(:entries)
where true
on conflict do nothing

-- name: may_announce
-- Always a row: SQLite has no privileges.
select 1

-- name: announce_items
-- Let the processes that watch a job see that it has new items.
update rota_jobs set stream_writes = coalesce(stream_writes, 0) + 1 where id = :job_id

-- name: stream_writes
-- Those of these jobs that are unfinished, each with a number that changes when it has new items.
select id, stream_writes from rota_jobs where id in :ids

-- fragment: join_waits
-- A cross join keeps the jobs in the outer loop.
cross join rota_links as l on l.job = j.id and {is_wait}

-- fragment: listed_names
select value from json_each(:names)

-- fragment: envelope.value
-- The fields of the `Envelope` that a link has as its `result`.
json_extract(result, '$.value')

-- fragment: envelope.posted
json_extract(result, '$.posted')

-- fragment: envelope.lasting_key
json_array(json_extract(result, '$.id_key'), json_extract(result, '$.job.id'))
