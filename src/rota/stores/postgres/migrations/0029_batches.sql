-- Older processes go on: they have no batch tasks.

-- Set on the item that was queued early for a full batch, until it has collected the others.
alter table rota_jobs add column leads boolean;

-- The waiting items of each group.
create index rota_jobs_items on rota_jobs (substr(context, 17, 32), due, id) where substr(context, 3, 11) = 'rota.batch"';
