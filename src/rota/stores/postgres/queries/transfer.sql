-- Postgres's queries for transfers.

-- name: server_identity
-- The server's start time, the id of the jobs table and the database's name, then a description for messages.
select (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint,
       (select c.oid::bigint
        from pg_class as c join pg_namespace as n on n.oid = c.relnamespace
        where n.nspname = :schema and c.relname = :jobs_table),
       current_database(),
       case when inet_server_addr() is null then 'a socket of port ' || current_setting('port')
            else host(inet_server_addr()) || ':' || inet_server_port() end,
       to_char(pg_postmaster_start_time() at time zone 'UTC', 'YYYY-MM-DD HH24:MI:SS UTC')

-- name: dump_permits
-- The stored permits of these running jobs. This scans all permit rows, like `partitions_of_jobs`.
select permit.job, name, key
from rota_places
cross join lateral jsonb_each_text(jobs) as permit (job, claim)
where jobs ?| :ids::text[] and permit.job::uuid in :ids
  and exists ({permit_job})

-- name: load_attempts
-- Import attempts: [job, claim, attempt, worker, ended_at, outcome, took, type, message, trace, cause].
insert into rota_attempts (job, {attempt_columns})
select (entry ->> 0)::uuid, (entry ->> 1)::integer, (entry ->> 2)::integer, entry ->> 3, (entry ->> 4)::bigint, entry ->> 5,
       (entry ->> 6)::bigint, entry ->> 7, entry ->> 8, entry ->> 9, entry ->> 10
from jsonb_array_elements(:jobs) as entry

-- name: load_partitions
-- Merge imported partitions into the stored ones. An entry has the fields of `LimitState`. The later-ending pause wins.
-- Each of the other time columns gets the later of its two values, and `used` comes from the partition with the later start. In
-- the comparisons, -1 stands for a missing time. Returns how many partitions changed.
with loaded as (
    insert into rota_rooms (
        name, key, started_at, keep_until, closed_until, used, paused_at, paused_until, paused_by, unit_span, unit_span_for
    )
    select part ->> 0, part ->> 1, (part ->> 2)::bigint, (part ->> 3)::bigint, (part ->> 4)::bigint,
           (part ->> 5)::double precision, (part ->> 6)::bigint, (part ->> 7)::bigint, part ->> 8,
           (part ->> 9)::double precision, (part ->> 2)::bigint
    from jsonb_array_elements(:partitions) as part
    order by 1, 2
    on conflict (name, key) do update
    set used = case when {imports_later_start} then excluded.used else rota_rooms.used end,
        unit_span = case when {imports_later_start} then excluded.unit_span else rota_rooms.unit_span end,
        unit_span_for = case when {imports_later_start} then excluded.unit_span_for else rota_rooms.unit_span_for end,
        started_at = greatest(rota_rooms.started_at, excluded.started_at),
        keep_until = greatest(rota_rooms.keep_until, excluded.keep_until),
        closed_until = greatest(rota_rooms.closed_until, excluded.closed_until),
        paused_at = case when {imports_later_pause} then excluded.paused_at else rota_rooms.paused_at end,
        paused_by = case when {imports_later_pause} then excluded.paused_by else rota_rooms.paused_by end,
        paused_until = greatest(rota_rooms.paused_until, excluded.paused_until)
    where {imports_later_start}
       or excluded.keep_until > coalesce(rota_rooms.keep_until, -1)
       or excluded.closed_until > coalesce(rota_rooms.closed_until, -1)
       or {imports_later_pause}
    returning 1
)
select count(*) from loaded

-- name: recheck_loaded_partitions
-- Mark these partitions for a recheck, because imported jobs are held in them: [name, key].
insert into rota_rooms (name, key, look_at)
select part ->> 0, part ->> 1, :now from jsonb_array_elements(:partitions) as part order by 1, 2
on conflict (name, key) do update set look_at = excluded.look_at

-- name: transfer_lock
-- The transfer lock, which is stored as a comment on the trigger function.
select obj_description(sealed, 'pg_proc')
from to_regproc(quote_ident(:schema) || '.rota_sealed') as sealed
where sealed is not null

-- name: bypass_transfer_lock
-- Let this transaction write despite the transfer lock.
select set_config('rota.lifted', 'on', true)

-- name: lock_jobs
-- Keep the transfer lock from being released or changed until the transaction ends. Both need a conflicting lock on this table.
lock table rota_jobs in row exclusive mode

-- fragment: length
-- The function that measures a text for `job_size`.
octet_length

-- fragment: after_id
-- The id after which `dump_ids` continues.
:after::uuid
