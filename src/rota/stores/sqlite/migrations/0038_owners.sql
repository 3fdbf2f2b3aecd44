-- Older processes go on.

-- The jobs that a user of the HTTP API has enqueued under a restricted grant. Other jobs have no entry.
create index rota_jobs_owner
on rota_jobs (case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end, id)
where instr(context, '"rota.user"') > 0;

create index rota_history_owner
on rota_history (case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end, id)
where instr(context, '"rota.user"') > 0;

-- The most slots that a worker gives to single queues, as a JSON object by queue.
alter table rota_workers add column queue_slots text;

-- The name of the supervisor that has started a worker.
alter table rota_workers add column supervisor text;

-- The unique key, debounce and delay that a task declares, as a JSON object. Null if it declares none.
alter table rota_tasks add column call_defaults text;
