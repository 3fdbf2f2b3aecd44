-- Postgres's queries for the retention of single tasks.

-- name: prunable_in_window
-- The oldest jobs that a rule selects in a window, with their finish times.
select id, finished_at from rota_history where {in_window} order by finished_at limit :limit for update skip locked
