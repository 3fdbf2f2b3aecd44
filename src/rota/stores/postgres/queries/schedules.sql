-- Postgres's queries for stored schedules.
--
-- `offset 0` keeps the planner from flattening a subquery into a join, so that each entry is one index lookup.

-- name: stored_schedules
-- The stored schedules with these keys: [task, name].
select s.data
from jsonb_array_elements(:entries) as entry
cross join lateral (select data from rota_stored_schedules where task = entry ->> 0 and name = entry ->> 1 offset 0) as s

-- fragment: swapped.next_at
-- The values that `swap_stored_schedules` writes.
(found.entry ->> 3)::bigint

-- fragment: swapped.new_revision
found.entry ->> 4

-- fragment: swapped.data
found.entry ->> 5

-- name: swap_stored_schedules
-- Update the schedules that still have the expected revision, and return their new revisions. An entry is [task, name,
-- revision, next run, new revision, data]. Locked schedules are skipped, because a caller's transaction may keep its lock for
-- long.
update rota_stored_schedules as s
set next_at = {swapped.next_at}, revision = {swapped.new_revision}, data = {swapped.data}
from (
    select entry
    from jsonb_array_elements(:entries) as entry
    cross join lateral (
        select from rota_stored_schedules
        where task = entry ->> 0 and name = entry ->> 1 and revision = entry ->> 2
        for update skip locked
    ) as locked
    offset 0
) as found
where s.task = found.entry ->> 0 and s.name = found.entry ->> 1 and s.revision = found.entry ->> 2
returning s.revision
