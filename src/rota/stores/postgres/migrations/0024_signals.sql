-- Older processes go on: until the first signal, stream or halting job is stored.

-- Whether the job's last run ended in a wait that a signal or one of its children can end before the job is due.
alter table rota_jobs add column listening boolean;

-- Whether that happened while the job was running, so that it must not begin such a wait.
alter table rota_jobs add column woken boolean;

-- A job with `halt` that has failed keeps its place in its sequence.
alter table rota_jobs add column halt boolean;

alter table rota_history add column halt boolean;

alter table rota_history add column ticket bigint;

create index rota_history_halted on rota_history (sequence, ticket) where halt and state = 'failed';
