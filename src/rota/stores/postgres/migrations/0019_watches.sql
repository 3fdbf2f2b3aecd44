-- Older processes go on.

-- The jobs that a process waits for, and the number of its notification channel. A flag on the job would need the job's lock,
-- and a claim would skip the job meanwhile. A crash empties the table, and the processes fill it again.
create unlogged table rota_watches (
    job uuid not null,
    listener bigint not null,
    primary key (job, listener)
);

-- Without the table or the right to read it, the job still finishes, and the waiting process finds out by polling.
create function rota_notify_watchers() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $watch$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if has_table_privilege(to_regclass('ROTA_WATCHES'), 'select') then
        perform pg_notify('rota_watch_' || listener, job::text) from ROTA_WATCHES where job = any(array(select id from added));
    end if;
    return null;
end $watch$;

create trigger rota_job_finished after insert on rota_history referencing new table as added
for each statement execute function rota_notify_watchers();

-- A role that may enqueue jobs may watch them, and one that may read them may finish watched ones.
select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false);

do $grants$ declare
    granted record;
    begin
    for granted in
        select c.relnamespace::regnamespace as schema,
               case a.privilege_type when 'INSERT' then 'insert, delete' else 'select' end as privileges,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class as c cross join aclexplode(c.relacl) as a
        where c.oid = current_setting('rota.jobs_table')::regclass and a.privilege_type in ('SELECT', 'INSERT')
    loop
        execute 'grant ' || granted.privileges || ' on ' || granted.schema || '.ROTA_WATCHES to ' || granted.grantee;
    end loop;
end $grants$;
