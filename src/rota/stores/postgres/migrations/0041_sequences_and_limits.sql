-- Older processes go on.

drop table rota_slots;

drop table rota_tallies;

-- A row to lock for each sequence in recent use. Row locks take no room in the server's lock table, unlike advisory locks.
-- A row has no state, so any unlocked one may be deleted.
create table rota_sequence_locks (
    name text collate "C" primary key
) with (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_cost_delay = 0
);

-- Each role gets the privileges on the new table that it has on the jobs.
select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false);

do $grants$ declare
    granted record;
    begin
    for granted in
        select c.relnamespace::regnamespace as schema, a.privilege_type as privilege,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class as c cross join aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) as a
        where c.oid = current_setting('rota.jobs_table')::regclass and pg_get_userbyid(a.grantee) <> current_user
    loop
        execute 'grant ' || granted.privilege || ' on ' || granted.schema || '.ROTA_SEQUENCE_LOCKS to ' || granted.grantee;
    end loop;
end $grants$;

-- Remove in the release after 0.12, with its trigger and the fragment `lock_sequences_for_0_11`.
-- A process of 0.11 takes only advisory locks, so it does not wait for a transaction with too many sequences for those. This
-- takes the row's lock for it, and refuses a ticket that is out of date by then. On its own connections, 0.11 then tries again.
create function rota_check_ticket() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $ticket$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    insert into ROTA_SEQUENCE_LOCKS values (new.sequence) on conflict (name) do update set name = excluded.name where false;
    if exists (
        select from ROTA_JOBS
        where sequence = new.sequence and ticket >= new.ticket and changed_by is distinct from pg_current_xact_id()::text::bigint
        union all
        select from ROTA_HISTORY where sequence = new.sequence and ticket >= new.ticket and halt and state = 'failed'
    ) then
        raise serialization_failure using message = 'a newer Rota has just enqueued into the same sequence: try again';
    end if;
    return new;
end $ticket$;

create trigger rota_ticket_taken before update of ticket on rota_jobs
for each row when (coalesce(current_setting('rota.sequences_locked', true), '') = '') execute function rota_check_ticket();

-- The last pause of a partition. A pause also sets `closed_until`, which is all that claims obey.
alter table rota_rooms add column paused_at bigint;

alter table rota_rooms add column paused_until bigint;

alter table rota_rooms add column paused_by text;

create index rota_rooms_paused on rota_rooms (paused_until) where paused_until is not null;

-- The own burst of an override. It applies while `size` is the size in `burst_for`, because 0.11 changes `size` alone.
alter table rota_limits add column burst integer;

alter table rota_limits add column burst_for text;

alter table rota_key_sizes add column burst integer;

alter table rota_key_sizes add column burst_for text;

-- The sizes that callers' transactions have changed, until `promote` has rechecked their held jobs. `key` is empty for a whole
-- limit.
create table rota_resizes (
    id bigint generated always as identity primary key,
    name text not null,
    key text not null
);

-- Each role gets the privileges on the new table that it has on the jobs.
do $grants$ declare
    granted record;
    begin
    for granted in
        select c.relnamespace::regnamespace as schema, a.privilege_type as privilege,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class as c cross join aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) as a
        where c.oid = current_setting('rota.jobs_table')::regclass and pg_get_userbyid(a.grantee) <> current_user
    loop
        execute 'grant ' || granted.privilege || ' on ' || granted.schema || '.ROTA_RESIZES to ' || granted.grantee;
    end loop;
end $grants$;
