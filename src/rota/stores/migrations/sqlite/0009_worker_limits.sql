-- Older processes go on.

-- The limits under which a worker's claims take places, as JSON: [task, name]. Others count what it runs under limits it has not.
alter table rota_workers add column limits text;
