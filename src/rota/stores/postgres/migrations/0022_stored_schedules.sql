-- Older processes go on: they neither run stored schedules nor move them.

-- The schedules that are saved at run time. They have a table of their own, because older workers read and prune all rows of
-- the other. `data` is the whole schedule as JSON.
create table rota_stored_schedules (
    task text collate "C" not null,
    name text collate "C" not null,
    next_at bigint not null,
    revision text not null,
    data text not null,
    primary key (task, name)
);

create index rota_stored_schedules_due on rota_stored_schedules (next_at);

-- The times and jobs of a declared schedule's last runs.
alter table rota_schedules add column runs text not null default '';

-- Every worker reads the new table, so each role gets the privileges on it that it has on the jobs.
select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false);

do $grants$ declare
    granted record;
    begin
    for granted in
        select c.relnamespace::regnamespace as schema, a.privilege_type as privilege,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class as c cross join aclexplode(c.relacl) as a
        where c.oid = current_setting('rota.jobs_table')::regclass
    loop
        execute 'grant ' || granted.privilege || ' on ' || granted.schema || '.ROTA_STORED_SCHEDULES to ' || granted.grantee;
    end loop;
end $grants$;
