-- Older processes go on.

-- The key of a debounced job. Unlike `key`, it stays after the claim, so that a later call finds the job.
alter table rota_jobs add column debounce_key text;

alter table rota_history add column debounce_key text;

-- The job that runs in place of a debounced job which was waiting to run again.
alter table rota_history add column superseded_by text;

-- Set on a debounced job that did not succeed, once a later call has made its arguments stale.
alter table rota_history add column outdated boolean;

create index rota_jobs_debounce on rota_jobs (debounce_key, task) where debounce_key is not null;

create index rota_history_debounce on rota_history (debounce_key, task)
where debounce_key is not null and outdated is not true and state <> 'succeeded';

-- The first statement is for workers that do not know the column.
create trigger rota_debounced_ended after delete on rota_jobs when old.debounce_key is not null begin
    update rota_history set debounce_key = old.debounce_key where id = old.id and debounce_key is null;
    update rota_history
    set outdated = true
    where debounce_key = old.debounce_key and task = old.task and outdated is not true and state <> 'succeeded'
      and (created_at, id) < (old.created_at, old.id);
end;

-- For a retry by a process that does not know the column.
create trigger rota_debounced_retried after delete on rota_history when old.debounce_key is not null begin
    update rota_jobs set debounce_key = old.debounce_key where id = old.id and debounce_key is null;
end;

-- Every query that requeues a running job sets `excused`. A new link makes `promote` supersede the job.
create trigger rota_debounced_requeued after update of excused on rota_jobs
when new.debounce_key is not null and new.awaited and new.worker is null begin
    update rota_links set stage = 'new' where parent = new.id and n = 0 and stage = 'open';
end;

-- The jobs that a health check examines. A plain job has no entry until it is requeued, and a claim writes none of these columns.
create index rota_jobs_begun on rota_jobs (id) where reason is not null or version > 1 or listening;
