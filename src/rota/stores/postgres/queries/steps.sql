-- Postgres's queries for saving the steps of a job.

-- name: has_written
-- Whether the transaction has written anything.
select 1 where pg_current_xact_id_if_assigned() is not null

-- name: server_start
-- When the server was started.
select (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint

-- fragment: listed_positions
select listed ->> 0, (listed ->> 1)::integer from jsonb_array_elements(:positions) as listed
