-- Older processes go on: the first key with a size of its own, or task with a retention, stops their workers.

-- The sizes of single keys of limits. `key` is a partition's; see `rota.rules.keys.spellings`.
create table rota_key_sizes (
    name text collate "C" not null,
    key text collate "C" not null,
    size text not null,
    primary key (name, key)
);

-- How long a task's finished jobs are kept, as a JSON object by state. Null if it declares no retention.
alter table rota_tasks add column retention text;

-- The same for each of a worker's tasks that declares one, by name.
alter table rota_workers add column retentions text;

-- One row: how far pruning has come among jobs of different retentions, as a JSON object by rule.
create table rota_pruning (
    id integer primary key,
    positions text not null
);

-- Each role gets the privileges on the new tables that it has on the overrides, and on the declarations of tasks.
select set_config('rota.limits_table', pg_typeof(null::rota_limits)::text, false),
       set_config('rota.tasks_table', pg_typeof(null::rota_tasks)::text, false);

do $grants$ declare
    granted record;
    begin
    for granted in
        select c.relnamespace::regnamespace as schema, a.privilege_type as privilege,
               case c.oid when current_setting('rota.limits_table')::regclass then 'ROTA_KEY_SIZES' else 'ROTA_PRUNING' end as name,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class as c cross join aclexplode(c.relacl) as a
        where c.oid in (current_setting('rota.limits_table')::regclass, current_setting('rota.tasks_table')::regclass)
    loop
        execute 'grant ' || granted.privilege || ' on ' || granted.schema || '.' || granted.name || ' to ' || granted.grantee;
    end loop;
end $grants$;
