-- Older processes go on: until the first job with a fairness key is stored.

alter table rota_jobs add column fair text collate "C";

alter table rota_history add column fair text;

-- The waiting jobs of each fairness key. They are also in the indexes of all queued and all held jobs. A query repeats
-- the odd condition, which rules those out: without statistics, the planner would sort a whole backlog instead.
create index rota_jobs_ready_fair on rota_jobs (queue, priority, fair, due, id)
where state || '' = 'queued' and fair is not null;

create index rota_jobs_held_fair on rota_jobs (held_limit, held_key, queue, priority, fair, due, id)
where state || '' = 'held' and fair is not null;

-- By queue, the fairness key whose held job had the last turn, as a JSON object.
alter table rota_rooms add column turns text;

-- The units of a rate limit that were in use after its last start. Null means one.
alter table rota_rooms add column used double precision;

-- The cost of a held job that cheaper jobs must not overtake.
alter table rota_rooms add column wanted bigint;

-- The queues that a worker of all queues leaves out, as a JSON array.
alter table rota_workers add column excluded text;
