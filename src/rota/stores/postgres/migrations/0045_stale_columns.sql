-- Older processes go on.

-- Workers older than 0.13 changed a row without the columns that they did not know. These values are therefore out of date.
update rota_rooms set unit_span = null where unit_span is not null and unit_span_for is distinct from started_at;

update rota_limits set burst = null where burst is not null and burst_for is distinct from size;

update rota_key_sizes set burst = null where burst is not null and burst_for is distinct from size;

-- A job cannot have lost more attempts than it has ended.
update rota_jobs set losses = claim - excused - case when state = 'running' then 1 else 0 end
where losses > 0 and losses > claim - excused - case when state = 'running' then 1 else 0 end;
