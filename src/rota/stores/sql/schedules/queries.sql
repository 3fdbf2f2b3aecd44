-- The queries for schedules.
--
-- A declared schedule is defined in code, and rota_schedules has only its state. A stored schedule is created at run time, and
-- is a row of rota_stored_schedules.
--
-- A left join from `(select 1) as once` returns one row with the current time even if no schedule matches.
--
-- In a result, `|| ''` or `+ 0` keeps the column converters of the caller's connection from applying, and turns a UUID into
-- text.

-- fragment: next_stored_run
-- The time of the next run of any stored schedule. Runs that are over a minute late are ignored, so that the search passes only
-- a few of the dead index entries that earlier runs have left behind.
select min(next_at) from rota_stored_schedules where next_at > :now - 60000000 and next_at < :never

-- name: declared_schedule
-- The current time, and the state of one declared schedule or nulls.
select :now, {schedule_columns}
from (select 1) as once
left join rota_schedules on task = :task and name = :name

-- name: schedule_rows
-- Whatever is stored under one schedule's name, without a lock.
select (select data || '' from rota_stored_schedules where task = :task and name = :name), {schedule_columns}
from (select 1) as once
left join rota_schedules on task = :task and name = :name

-- name: lock_stored_schedule
-- Lock a stored schedule and return it. The update changes nothing, but takes the lock. In a caller's SQLite transaction, a
-- write must come before any read.
update rota_stored_schedules set revision = revision where task = :task and name = :name
returning data || ''

-- name: add_stored_schedule
-- Add a stored schedule, unless it exists.
insert into rota_stored_schedules (task, name, next_at, revision, data) values (:task, :name, :next_at, :revision, :data)
on conflict do nothing
returning 1

-- name: update_stored_schedule
-- Overwrite a stored schedule that this transaction has locked.
update rota_stored_schedules set next_at = :next_at, revision = :revision, data = :data where task = :task and name = :name

-- name: delete_stored_schedule
-- Delete a stored schedule.
delete from rota_stored_schedules where task = :task and name = :name

-- name: schedule_keys
-- A page of the tasks and names of the stored schedules, after `:task` and `:name`.
select task, name from rota_stored_schedules where (task, name) > (:task, :name) order by task, name limit :limit

-- name: due_schedules
-- A page of the stored schedules that are due, after skipping `:many` of them. Each row has the current time, the earliest
-- future run, and one schedule. If none is due, there is one row whose schedule is null.
select :now, (select min(next_at) from rota_stored_schedules where next_at > :now and next_at < :never), due.data
from (select 1) as once
left join (select data from rota_stored_schedules where next_at <= :now order by next_at limit :limit offset :many) as due on true

-- name: schedules
-- Every declared schedule with the current time, or one row with the time and nulls if there is none.
select :now, {schedule_columns}
from (select 1) as once
left join rota_schedules on true

-- name: add_schedule
-- Add a declared schedule, unless it exists.
insert into rota_schedules ({schedule_columns})
values (:task, :name, :cron, :zone, :worker, :settled_at, :next_at, :keep_until, :last_at, :missed, :runs)
on conflict do nothing
returning 1

-- name: swap_schedule
-- Update a declared schedule if it is unchanged since it was read.
update rota_schedules
set cron = :cron, zone = :zone, worker = :worker, settled_at = :settled_at, next_at = :next_at, keep_until = :keep_until,
    last_at = :last_at, missed = :missed, runs = :runs
where task = :task and name = :name and cron = :read_cron and zone = :read_zone and next_at = :read_next_at
returning 1

-- name: delete_schedule
-- Delete a declared schedule.
delete from rota_schedules where task = :task and name = :name

-- name: prune_schedules
-- Delete the declared schedules that no worker has advanced in time.
delete from rota_schedules where keep_until < :now
