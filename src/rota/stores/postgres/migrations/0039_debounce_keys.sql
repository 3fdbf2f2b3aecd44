-- Older processes go on.

-- The key of a debounced job. Unlike `key`, it stays after the claim, so that a later call finds the job.
alter table rota_jobs add column debounce_key text;

alter table rota_history add column debounce_key text;

-- The job that runs in place of a debounced job which was waiting to run again.
alter table rota_history add column superseded_by text;

-- Set on a debounced job that did not succeed, once a later call has made its arguments stale.
alter table rota_history add column outdated boolean;

create index rota_jobs_debounce on rota_jobs (debounce_key, task) where debounce_key is not null;

create function rota_track_debounced() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set jit = off as $debounced$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if tg_op = 'UPDATE' then
        -- A new link makes `promote` supersede the job.
        update ROTA_LINKS set stage = 'new' where parent = new.id and n = 0 and stage = 'open';
        return null;
    elsif tg_argv[0] = 'retried' then
        -- For a retry by a process that does not know the column.
        update ROTA_JOBS set debounce_key = old.debounce_key where id = old.id and debounce_key is null;
        return null;
    end if;
    -- For workers that do not know the column.
    update ROTA_HISTORY set debounce_key = old.debounce_key where id = old.id and debounce_key is null;
    update ROTA_HISTORY
    set outdated = true
    where debounce_key = old.debounce_key and task = old.task and outdated is not true and state in ('failed', 'cancelled')
      and (created_at, id) < (old.created_at, old.id);
    return null;
end $debounced$;

create trigger rota_debounced_ended after delete on rota_jobs
for each row when (old.debounce_key is not null) execute function rota_track_debounced();

create trigger rota_debounced_retried after delete on rota_history
for each row when (old.debounce_key is not null) execute function rota_track_debounced('retried');

-- Every query that requeues a running job sets `excused`.
create trigger rota_debounced_requeued after update of excused on rota_jobs
for each row when (new.debounce_key is not null and new.awaited and new.worker is null)
execute function rota_track_debounced();

create index concurrently rota_history_debounce on rota_history (debounce_key, task)
where debounce_key is not null and outdated is not true and state in ('failed', 'cancelled');
