-- The named queries that keep open transactions from delaying unrelated work.

-- name: lock_wait_limit
-- The seconds for which this session's settings let a statement wait for a lock, or null for no limit.
select extract(epoch from least(nullif(current_setting('lock_timeout')::interval, interval '0'),
                                nullif(current_setting('statement_timeout')::interval, interval '0')))::float8

-- name: may
-- Whether the table exists and this session may read it, and whether it may also change it. It never raises, so it is safe in
-- the caller's transaction.
select coalesce(bool_or(has_table_privilege(c.oid, 'select')), false),
       coalesce(bool_or(has_table_privilege(c.oid, 'select') and has_table_privilege(c.oid, 'update')), false)
       and current_setting('transaction_read_only') = 'off'
from pg_class as c
join pg_namespace as n on n.oid = c.relnamespace
where n.nspname = :schema and c.relname = :table and has_schema_privilege(n.oid, 'usage')

-- fragment: max_lock_suspects
-- The most jobs that `locked_jobs` tests.
1000

-- name: locked_jobs
-- The waiting jobs that have a key and are locked by another transaction. Only a row that was locked at some time has an
-- `xmax`, so only such rows are suspects. The query tries to lock each suspect, and returns the suspects that it had to skip.
with suspects as materialized (
    select id, queue, task, due
    from rota_jobs
    where key is not null and worker is null and xmax::text <> '0' and (:job_id is null or id = :job_id)
    order by due
    limit {max_lock_suspects}
), free as materialized (
    select id from rota_jobs where id = any(array(select id from suspects)) for update skip locked
)
select id, queue, task, due from suspects where id not in (select id from free)
