-- Postgres's queries for the retention of single tasks.

-- name: prunable_in_window
-- The oldest jobs that a rule selects in a window, with their finish times.
select id, finished_at from rota_history where {in_window} order by finished_at limit :limit for update skip locked

-- name: prunable_ids
-- The oldest jobs in a final state that finished more than `age` ago, and not before `since`, with their finish times.
select id, finished_at
from rota_history
where state = :state and finished_at >= :since and finished_at < :now - :age and ({is_halted}) is not true
order by finished_at
limit :limit
for update skip locked
