-- Older processes go on.

-- These triggers served only processes older than 0.12.
drop trigger rota_debounced_retried;

drop trigger rota_refuse_outdated;

-- Every process copies `sequence` and `debounce_key` itself, so these triggers do not.
drop trigger rota_job_ended;

create trigger rota_job_ended after delete on rota_jobs when old.awaited or old.waits is not null begin
    update rota_links
    set stage = 'abandoned',
        outcome = coalesce(
            (select state from rota_history where id = old.id),
            case when old.worker is not null and not old.cancelling then 'succeeded' else 'cancelled' end
        )
    where (old.key is not null or old.key_waiting) and job = old.id
      and name like '%' || char(31) || 'envelope' || char(31) || '0';
    update rota_links
    set stage = 'ended',
        (outcome, reason, result) = (
            select state, case when state <> 'succeeded' then reason end, case when output then result end
            from rota_history
            where id = old.id
        )
    where parent = old.id and stage in ('new', 'open', 'abandoned');
    update rota_links
    set stage = 'abandoned'
    where job = old.id and name > '' and stage in ('new', 'open')
      and coalesce((select state = 'cancelled' from rota_history where id = old.id), old.cancelling);
    delete from rota_links
    where job = (select old.id where not exists (select 1 from rota_history where id = old.id)) and stage <> 'abandoned';
end;

drop trigger rota_debounced_ended;

create trigger rota_debounced_ended after delete on rota_jobs when old.debounce_key is not null begin
    update rota_history
    set outdated = true
    where debounce_key = old.debounce_key and task = old.task and outdated is not true and state <> 'succeeded'
      and (created_at, id) < (old.created_at, old.id);
end;
