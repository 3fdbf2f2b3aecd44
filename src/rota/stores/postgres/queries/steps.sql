-- Postgres's queries for saving the steps of a job.

-- name: has_written
-- Whether the transaction has written anything.
select 1 where pg_current_xact_id_if_assigned() is not null

-- name: server_start
-- When the server was started.
select (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint

-- fragment: listed_positions
select listed ->> 0, (listed ->> 1)::integer from jsonb_array_elements(:positions) as listed

-- name: lock_claims
-- Lock those of these jobs that run on these workers, in id order.
select count(*) from (select from rota_jobs where id in :ids and worker in :workers order by id for no key update) as locked

-- fragment: claimed_steps
-- The steps in `:entries` whose claim is current.
select id, entry ->> 2 as name, entry ->> 3 as result, entry ->> 4 as known_name, (entry ->> 5)::integer as known_n,
       (entry ->> 6)::bigint as step_started_at, (entry ->> 7)::bigint as step_took
from rota_jobs, jsonb_extract_path(:entries, id::text) as entry
where id in :ids and worker = entry ->> 0 and claim = (entry ->> 1)::bigint

-- name: save_steps
-- Save the steps, mark their jobs as `mark_steps` does, and return those jobs.
with saved as (
    {insert_new_steps}
    on conflict do nothing
    returning job
), marked as (
    update rota_jobs set {steps_mark}
    where id = any(array(select job from saved)) and (waits is null or expires_at is not null)
)
select job from saved

-- name: hide_diverged_claims
-- Negate the claim number of each job that lacks its last step, if its claim is current. `:entries` has [claim, name] by id.
update rota_jobs set claim = -claim
where id in :ids and worker = :worker and claim = (:entries -> (id::text) ->> 0)::integer
  and (select outcome from rota_links where job = id and name = :entries -> (id::text) ->> 1 and n = 0)
      is distinct from 'succeeded'
