-- Older processes go on: their steps have no times.

alter table rota_links add column step_started_at integer;

alter table rota_links add column step_took integer;
