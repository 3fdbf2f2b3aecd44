-- Older processes go on: those of 0.3.0, whose workers take no requests; earlier ones exit.

-- Whether the worker takes requests. Null if it is older.
alter table rota_workers add column takes_requests boolean;

-- The last request to the worker: 'quiet', 'resume' or 'stop'.
alter table rota_workers add column request text;

-- Whether the worker has stopped claiming on request.
alter table rota_workers add column quiet boolean;
