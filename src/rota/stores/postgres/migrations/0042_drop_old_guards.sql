-- Older processes go on.

-- These triggers served only processes older than 0.12.
drop trigger rota_ticket_taken on rota_jobs;

drop trigger rota_debounced_retried on rota_history;

drop trigger rota_refuse_outdated on rota_workers;

drop function rota_check_ticket();

drop function rota_check_worker();

-- Every process copies `sequence` and `debounce_key` itself, so these functions do not.
create or replace function rota_end_links() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $links$ declare
    ended record;
    inbox_lock constant text := chr(31) || 'posted' || chr(31) || '%' || chr(30);
    envelope constant text := '%' || chr(31) || 'envelope' || chr(31) || '0';
    begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    select state, reason, result into ended from ROTA_HISTORY where id = old.id;
    if old.key is not null or old.key_waiting then
        update ROTA_LINKS
        set stage = 'abandoned',
            outcome = coalesce(
                ended.state, case when old.worker is not null and not old.cancelling then 'succeeded' else 'cancelled' end
            )
        where job = old.id and name like envelope;
    end if;
    if old.awaited then
        update ROTA_LINKS
        set stage = 'ended', outcome = ended.state, reason = case when ended.state <> 'succeeded' then ended.reason end,
            result = case when output then ended.result end
        where parent = old.id and stage = 'open';
    end if;
    if old.waits > 0 and coalesce(ended.state = 'cancelled', old.cancelling) then
        update ROTA_LINKS
        set stage = 'abandoned'
        where ctid = any(array(
            select ctid from ROTA_LINKS where job = old.id and name > '' and stage in ('new', 'open') for update skip locked
        ));
    end if;
    if old.waits is not null and ended.state is null then
        -- Each statement has its own snapshot, so a sender may have committed an envelope since the first.
        delete from ROTA_LINKS
        where job = old.id and stage <> 'abandoned' and name not like inbox_lock and not (stage = 'ended' and name like envelope);
        delete from ROTA_LINKS
        where ctid = any(array(select ctid from ROTA_LINKS where job = old.id and name like inbox_lock for update skip locked));
    end if;
    return null;
end $links$;

create or replace function rota_track_debounced() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set jit = off as $debounced$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if tg_op = 'UPDATE' then
        -- A new link makes `promote` supersede the job.
        update ROTA_LINKS set stage = 'new' where parent = new.id and n = 0 and stage = 'open';
        return null;
    end if;
    update ROTA_HISTORY
    set outdated = true
    where debounce_key = old.debounce_key and task = old.task and outdated is not true and state in ('failed', 'cancelled')
      and (created_at, id) < (old.created_at, old.id);
    return null;
end $debounced$;
