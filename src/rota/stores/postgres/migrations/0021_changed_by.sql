-- Older processes go on.

-- The transaction that inserted the job, or that last gave it a new position among the waiting jobs. It lets a worker find the
-- jobs that are new since a snapshot, however late they were committed. A claim does not change it.
-- It is not an xid8, because tools that reflect the schema warn about that type.
alter table rota_jobs add column changed_by bigint;

-- Set separately, so that the existing rows are not rewritten.
alter table rota_jobs alter column changed_by set default pg_current_xact_id()::text::bigint;

create index rota_jobs_changed on rota_jobs (changed_by) where changed_by is not null;

-- A trigger also covers the writes of older processes.
create function rota_mark_changed() returns trigger language plpgsql as $mark$ begin
    new.changed_by := pg_catalog.pg_current_xact_id()::text::bigint;
    return new;
end $mark$;

create trigger rota_job_changed before update of state, queue, priority, due, expires_at on rota_jobs
for each row when (new.worker is null) execute function rota_mark_changed();

-- The same for the links that have to be settled. The first default only fills the existing rows.
alter table rota_links add column changed_by bigint default 0;

alter table rota_links alter column changed_by set default pg_current_xact_id()::text::bigint;

-- The first condition keeps the queries that do not name the column from choosing this index.
create index rota_links_changed on rota_links (changed_by) where changed_by is not null and stage in ('new', 'ended', 'abandoned');

create trigger rota_link_changed before update of stage on rota_links
for each row when (new.stage in ('new', 'ended', 'abandoned')) execute function rota_mark_changed();

-- An old snapshot keeps a version of a worker's row for each heartbeat. This finds the idle workers among the recent ones.
create index rota_workers_idle on rota_workers (lease_until) where asleep;

-- The rows of permits that are written under their partition's lock are numbered in ascending order. `oldest` is the lowest number
-- that the partition had then, so the newest row shows where the deleted ones end. Other rows have neither.
alter table rota_places add column number bigint;

alter table rota_places add column oldest bigint;

-- The queries name this collation, so that a plan from an empty table cannot use the index that lacks the number.
create index rota_places_number on rota_places (name collate "C", key collate "C", number);
