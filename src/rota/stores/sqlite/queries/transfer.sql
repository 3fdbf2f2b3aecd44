-- SQLite's queries for transfers.
--
-- In an insert, `where true` keeps SQLite from parsing the following `on conflict` as the condition of a join.

-- name: dump_permits
-- The permits of these running jobs. This scans all permit rows, like `partitions_of_jobs`.
select permit.key, name, rota_places.key
from rota_places cross join json_each(jobs) as permit
where permit.key in :ids
  and exists ({permit_job})

-- name: load_attempts
-- Import attempts: [job, claim, attempt, worker, ended_at, outcome, took, type, message, trace, cause].
insert into rota_attempts (job, {attempt_columns})
select json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]'), json_extract(value, '$[3]'),
       json_extract(value, '$[4]'), json_extract(value, '$[5]'), json_extract(value, '$[6]'), json_extract(value, '$[7]'),
       json_extract(value, '$[8]'), json_extract(value, '$[9]'), json_extract(value, '$[10]')
from json_each(:jobs)

-- name: load_partitions
-- Merge imported limit state. An entry has the fields of `LimitState`. Return how many partitions changed.
insert into rota_rooms (
    name, key, started_at, keep_until, closed_until, used, paused_at, paused_until, paused_by, unit_span, unit_span_for
)
select json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]'), json_extract(value, '$[3]'),
       json_extract(value, '$[4]'), json_extract(value, '$[5]'), json_extract(value, '$[6]'), json_extract(value, '$[7]'),
       json_extract(value, '$[8]'), json_extract(value, '$[9]'), json_extract(value, '$[2]')
from json_each(:partitions)
where true
on conflict (name, key) do update
-- Keep the later of each two times, and the `used` that belongs to the later start. `max` is null if either argument is, so
-- each argument falls back on the other.
set used = case when {imports_later_start} then excluded.used else used end,
    unit_span = case when {imports_later_start} then excluded.unit_span else unit_span end,
    unit_span_for = case when {imports_later_start} then excluded.unit_span_for else unit_span_for end,
    started_at = max(coalesce(started_at, excluded.started_at), coalesce(excluded.started_at, started_at)),
    keep_until = max(coalesce(keep_until, excluded.keep_until), coalesce(excluded.keep_until, keep_until)),
    closed_until = max(coalesce(closed_until, excluded.closed_until), coalesce(excluded.closed_until, closed_until)),
    paused_at = case when {imports_later_pause} then excluded.paused_at else paused_at end,
    paused_by = case when {imports_later_pause} then excluded.paused_by else paused_by end,
    paused_until = case when {imports_later_pause} then excluded.paused_until else paused_until end
where {imports_later_start}
   or excluded.keep_until > coalesce(keep_until, -1)
   or excluded.closed_until > coalesce(closed_until, -1)
   or {imports_later_pause};
select changes()

-- name: recheck_loaded_partitions
-- Mark these partitions, which hold imported jobs, for a recheck: [name, key].
insert into rota_rooms (name, key, look_at)
select json_extract(value, '$[0]'), json_extract(value, '$[1]'), :now
from json_each(:partitions)
where true
on conflict (name, key) do update set look_at = excluded.look_at

-- name: has_transfer_lock
-- Whether there is a transfer lock.
select 1 from sqlite_master where type = 'table' and name = 'rota_seal'

-- name: transfer_lock
-- The transfer lock.
select seal from rota_seal

-- name: insert_transfer_lock
-- Store the transfer lock.
insert into rota_seal (seal, lifted) values (:lock, false)

-- name: bypass_transfer_lock
-- Turn the bypass of the transfer lock on or off. It is turned off before the commit, so no other connection sees it.
update rota_seal set lifted = :lifted

-- fragment: length
-- The function that measures a text for `job_size`.
length

-- fragment: after_id
-- The id after which `dump_ids` continues.
:after
