-- Older processes go on: until the first job with an expiry time is enqueued.

-- When a job that has not started is cancelled.
alter table rota_jobs add column expires_at bigint;

create index rota_jobs_expiry on rota_jobs (expires_at) where expires_at is not null;

-- Set on a debounced job: how many later calls replaced its arguments, and the latest time to which they can postpone it.
alter table rota_jobs add column replaced integer;

alter table rota_jobs add column max_due bigint;

alter table rota_tasks add column expires bigint;

-- The schema version that the worker supports. Null for workers that predate this script.
alter table rota_workers add column supports integer;

-- Those workers check the required version only when their process opens the store, and not when they restart inside it.
create function rota_check_worker() returns trigger language plpgsql set search_path = pg_catalog, pg_temp as $check$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if (select max(needs) from ROTA_MIGRATIONS) >= 14 then
        raise exception 'the store uses features of a newer Rota: install a newer Rota here';
    end if;
    return null;
end $check$;

create trigger rota_refuse_outdated after insert on rota_workers
for each row when (new.supports is null) execute function rota_check_worker();
