-- Older processes go on: the first job with a version stops their workers.

-- The version of its task that a job began with. Null means 1, or that it has not begun.
alter table rota_jobs add column version integer;

alter table rota_history add column version integer;

-- The versions above 1 of a worker's tasks, as a JSON object by name.
alter table rota_workers add column task_versions text;

-- The `rota.model.states.Fault` that a row reports about a running worker.
alter table rota_workers add column fault text;

-- Why an attempt ended: a `rota.model.Cause`.
alter table rota_attempts add column cause text;

-- How many failed calls and lost workers cost a job no attempt. Null means none.
alter table rota_jobs add column spared integer;

-- The parent whose end cancelled a job.
alter table rota_history add column cancelled_by text;
