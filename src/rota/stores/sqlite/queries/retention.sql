-- SQLite's queries for pruning.

-- name: prunable_ids
-- The oldest jobs in a final state that finished more than `age` ago, and not before `since`, with their finish times.
select json_group_array(json_array(id, finished_at)) as packed
from (
    select id, finished_at
    from rota_history
    where {final_state} = :state and finished_at >= :since and finished_at < :now - :age and not coalesce({is_halted}, false)
    order by finished_at
    limit :limit
)
