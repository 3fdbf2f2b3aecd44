-- Older processes go on: their workers take no requests.

-- Whether the worker takes requests. Null if it is older.
alter table rota_workers add column takes_requests boolean;

-- The last request to the worker: 'quiet', 'resume' or 'stop'.
alter table rota_workers add column request text;

-- Whether the worker has stopped claiming on request.
alter table rota_workers add column quiet boolean;
