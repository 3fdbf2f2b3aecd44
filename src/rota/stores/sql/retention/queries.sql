-- The retention of single tasks.

-- name: retentions
-- The tasks that declare a retention.
select name, retention from rota_tasks where retention is not null

-- name: prune_positions
-- How far each rule has been applied.
select positions from rota_pruning

-- name: save_prune_positions
-- Replace the positions.
insert into rota_pruning (id, positions) values (1, :progress) on conflict (id) do update set positions = excluded.positions

-- name: prune_window
-- The last finish time and the number of the first jobs in a final state that finished from `since` until `age` ago.
select max(finished_at), count(*)
from (
    select finished_at
    from rota_history
    where {final_state} = :state and finished_at >= :since and finished_at < :now - :age
    order by finished_at
    limit :limit
) as first_jobs

-- fragment: in_window
-- Whether a rule selects a job that finished from `since` to `until`.
{final_state} = :state and finished_at >= :since and finished_at <= :until and (task || '' in :names) <> :others
and not coalesce({is_halted}, false)

-- name: count_in_window
-- How many such jobs there are.
select count(*) from rota_history where {in_window}

-- name: prunable_in_window
-- The oldest of them, with their finish times.
select id, finished_at from rota_history where {in_window} order by finished_at limit :limit

-- name: prunable
-- How many jobs in a final state finished more than `age` ago.
select count(*) - (select count(*) from rota_history where {is_halted} and :state = 'failed' and finished_at + 0 < :now - :age)
from rota_history
where {final_state} = :state and finished_at < :now - :age
