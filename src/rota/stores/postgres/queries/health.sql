-- Queries of the Postgres health check.

-- name: little_memory
-- Make `spill` use the disk, until the transaction ends.
select set_config('work_mem', '64kB', true)

-- name: spill
-- Write a temporary file of some 100 kB. No function reports free space, and this needs no privilege and changes nothing.
select count(*) from generate_series(1, 10000)

-- name: notify_queue_usage
-- The percentage of the server's queue of notifications that is in use.
select floor(pg_notification_queue_usage() * 100)::integer

-- name: encoding_and_grants
-- The database's encoding, with a row for each right that PUBLIC or a role of Supabase's web API has on a table, directly,
-- by membership or on a column. Without such rights there is one row, whose role and table are null.
select current_setting('server_encoding'), granted.grantee, granted.relname
from (select 1) as one
left join (
    select roles.grantee::text, c.relname::text
    from pg_class as c
    join pg_namespace as n on n.oid = c.relnamespace
    cross join (
        select 'public'::name as grantee
        union all
        select rolname from pg_roles where rolname = 'anon' or (rolname = 'authenticated' and rolname <> current_user)
    ) as roles
    where n.nspname = :schema and c.relkind in ('r', 'p') and starts_with(c.relname, 'rota_')
      and (has_table_privilege(roles.grantee, c.oid, 'delete, truncate, trigger')
           or has_any_column_privilege(roles.grantee, c.oid, 'select, insert, update, references'))
) as granted on true
