-- Older processes go on: until the first use of a task that runs at most once.

-- The latest claim under which a start of the task function was recorded. Workers record only last attempts and jobs that run
-- at most once.
alter table rota_jobs add column started integer;

-- Set by the start of a job that runs at most once, and cleared when the job asks to run again.
alter table rota_jobs add column at_most_once boolean;

-- Whether the worker records starts. Null for workers that predate this script.
alter table rota_workers add column records_starts boolean;
