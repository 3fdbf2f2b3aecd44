-- SQLite's queries for stored schedules.

-- name: stored_schedules
-- The stored schedules with these keys: [task, name].
select s.data
from json_each(:entries) as entry
cross join rota_stored_schedules as s on s.task = json_extract(entry.value, '$[0]') and s.name = json_extract(entry.value, '$[1]')

-- name: swap_stored_schedules
-- Update the schedules that still have their revision, and return their new revisions.
-- An entry is [task, name, revision, next run, new revision, data].
with found as materialized (
    select s.rowid as at, entry.value as entry
    from json_each(:entries) as entry
    cross join rota_stored_schedules as s on s.task = json_extract(entry.value, '$[0]') and s.name = json_extract(entry.value, '$[1]')
    where s.revision = json_extract(entry.value, '$[2]')
)
update rota_stored_schedules
set next_at = json_extract(found.entry, '$[3]'),
    revision = json_extract(found.entry, '$[4]'),
    data = json_extract(found.entry, '$[5]')
from found
where rota_stored_schedules.rowid = found.at and rota_stored_schedules.rowid in (select at from found)
returning revision
