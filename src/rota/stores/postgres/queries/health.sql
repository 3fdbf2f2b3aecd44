-- Queries of the Postgres health check.

-- name: little_memory
-- Make `spill` use the disk, until the transaction ends.
select set_config('work_mem', '64kB', true)

-- name: spill
-- Write a temporary file of some 100 kB. No function reports free space, and this needs no privilege and changes nothing.
select count(*) from generate_series(1, 10000)

-- name: is_standby
-- A row if the server is a standby.
select 1 where pg_is_in_recovery()

-- name: read_only_default
-- A row if the server or database is set to read-only. A read-only user may be monitoring the store for others.
select 1
from pg_settings
where name = 'default_transaction_read_only' and setting = 'on' and source in ('configuration file', 'database', 'command line')

-- name: connections
-- How many connections are in use, and how many ordinary users may have.
select sum(numbackends)::bigint,
       current_setting('max_connections')::bigint - current_setting('superuser_reserved_connections')::bigint
from pg_stat_database

-- name: space_used
-- The bytes of the unfinished and the finished jobs, and the percentage of the server's queue of notifications that is in use.
select pg_total_relation_size(:jobs_table::regclass), pg_total_relation_size(:finished_table::regclass),
       floor(pg_notification_queue_usage() * 100)::integer

-- name: exposing_grants
-- A row for each right that PUBLIC or a role of Supabase's web API has on a table, directly, by membership or on a column.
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
