-- Postgres's queries for signals and streams.

-- name: add_links
-- Store links of a job that have no parent, and skip the links that exist already. An entry is [name, n, outcome, result].
insert into rota_links (job, name, n, is_strict, output, stage, outcome, result)
select :job_id, link ->> 0, (link ->> 1)::integer, false, false, 'counted', link ->> 2, link ->> 3
from jsonb_array_elements(:entries) as link
on conflict do nothing

-- name: may_announce
-- A row if this table of watches exists and this session may read it.
-- The last condition finds the store's schema through the row type of `rota_links`.
select 1 from pg_class
where relname = :table::name and has_table_privilege(oid, 'select')
  and relnamespace = (select typnamespace from pg_type where oid = pg_typeof(null::rota_links))

-- name: announce_items
-- Notify the processes that watch a job.
select pg_notify('rota_watch_' || listener, job::text) from rota_watches where job = :job_id

-- fragment: join_waits
-- Joins the job `j` to its links that wait for a signal. `offset 0` keeps the planner from flattening the subquery, so it is
-- one index lookup for each job, whatever the statistics say.
cross join lateral (select name, result from rota_links where job = j.id and {is_wait} offset 0) as l

-- fragment: listed_names
select unnest(:names)

-- fragment: envelope.value
(result::json ->> 'value')

-- fragment: envelope.posted
(result::json ->> 'posted')

-- fragment: envelope.lasting_key
json_build_array((result::json ->> 'id_key'), (result::json -> 'job' ->> 'id'))::text
