-- Older processes go on.

-- Whether the task runs at most once. A retry of a job that gathered it by name has no other way to know.
alter table rota_tasks add column at_most_once boolean not null default false;
