-- Older processes go on.

-- The most slots that a worker gives to single queues, as a JSON object by queue.
alter table rota_workers add column queue_slots text;

-- The name of the supervisor that has started a worker.
alter table rota_workers add column supervisor text;

-- The jobs that a user of the HTTP API has enqueued under a restricted grant. Other jobs have no entry. The user follows
-- the members of the context that could have another of its name inside.
create index concurrently rota_jobs_owner
on rota_jobs ((left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)), id)
where strpos(context, '"rota.user"') > 0;

create index concurrently rota_history_owner
on rota_history ((left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)), id)
where strpos(context, '"rota.user"') > 0;
