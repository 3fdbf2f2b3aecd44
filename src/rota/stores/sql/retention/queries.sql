-- The retention of single tasks.
--
-- A rule is applied in windows. A window is a range of finish times that has a bounded number of jobs. `{final_state}` is a
-- finished job's state, in the form that the database's index has. A halted job is never pruned.
--
-- In a condition, `|| ''` or `+ 0` after a column changes no value. It keeps the planner from using an index on that column.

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
-- Find the next window. Take the first `:limit` jobs in the state `:state` that finished at or after `:since` and more than
-- `:age` ago. Return their last finish time and their number.
select max(finished_at), count(*)
from (
    select finished_at
    from rota_history
    where {final_state} = :state and finished_at >= :since and finished_at < :now - :age
    order by finished_at
    limit :limit
) as first_jobs

-- fragment: in_window
-- Whether a rule selects a job that finished from `:since` to `:until`. The rule selects the tasks `:names`, or all other tasks
-- if `:others` is true.
{final_state} = :state and finished_at >= :since and finished_at <= :until and (task || '' in :names) <> :others
and not coalesce({is_halted}, false)

-- name: count_in_window
-- The number of jobs that a rule selects in a window.
select count(*) from rota_history where {in_window}

-- name: prunable_in_window
-- The oldest jobs that a rule selects in a window, with their finish times.
select id, finished_at from rota_history where {in_window} order by finished_at limit :limit

-- name: prunable
-- How many jobs in a final state finished more than `:age` ago, not counting halted jobs.
select count(*) - (select count(*) from rota_history where {is_halted} and :state = 'failed' and finished_at + 0 < :now - :age)
from rota_history
where {final_state} = :state and finished_at < :now - :age
