-- Older processes go on: they neither save the logs of jobs nor move them.

-- What one run of a job has logged. `data` is its lines as JSON.
create table rota_logs (
    job uuid not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);

-- Deleting a job deletes from the new table, so each role gets the privileges on it that it has on the jobs.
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
        execute 'grant ' || granted.privilege || ' on ' || granted.schema || '.ROTA_LOGS to ' || granted.grantee;
    end loop;
end $grants$;
