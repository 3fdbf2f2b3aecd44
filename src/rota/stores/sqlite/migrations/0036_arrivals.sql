-- Older processes go on: the signals and messages that they send have no arrival.

-- When a signal or message arrived. It rises within a job, even if the clock does not.
alter table rota_links add column arrival integer;
