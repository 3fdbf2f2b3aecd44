-- The queries of batches. `rota.model.batches` describes how a job's context names its group.

-- fragment: is_batch_item
-- The context of an item begins with `{"rota.batch":`, and has the 32 characters of its group's id from position 17.
substr(context, 3, 11) = 'rota.batch"'

-- fragment: in_group
{is_batch_item} and substr(context, 17, 32) = :group_id

-- fragment: item_wait
-- How much later than its own time a job is due. Only an item that has never been claimed is delayed, by the wait in its context.
coalesce(case when claim = 0 and {is_batch_item} then {stored_wait} end, 0)

-- fragment: in_slack
-- Whether a requeued item waits only for its `Completion.slack`. The bound ignores a time that an earlier release has not cleared.
(claim > 0 and not_before <= (select :now) and due <= not_before + 500000)

-- fragment: own_time_has_come
-- Whether an item waits for nothing but its batch. It uses the item's own wait, because earlier releases put items with
-- different waits in one group.
(state <> 'scheduled' or due <= (select :now) + {item_wait} or {in_slack})

-- fragment: due_after_links
-- When a job is due whose last link is counted now. An item's wait begins now, but takes at most half of the time until it expires.
{greatest}(coalesce(not_before, 0), (select :now),
           (select :now) + {least}({item_wait}, (coalesce(expires_at, :never) - (select :now)) / 2))

-- fragment: edited_due
-- The due time for the time that an edit sets, if any. A time in the future is an item's own, so its wait follows.
coalesce(:run_at, :now + :delay) + case when coalesce(:run_at - :now, :delay) > 0 then {item_wait} else 0 end

-- fragment: may_join
-- Whether a call may take this item now, if it has the group's wait.
{in_group} and worker is null and due <= (select :now) + :wait
and (state <> 'scheduled' or claim = 0 or due <= (select :now) or {in_slack})

-- fragment: joins_claim
-- Whether a job is an item of an `ItemClaim`. The bound `until` on retried items keeps the search from passing a backlog of new
-- ones.
{may_join} and {own_time_has_come} and due <= :until and queue = :queue and claim - excused = :number
  and coalesce(spared, 0) = :spared
  and exists (select 1 from rota_workers where id = :worker)
  and not exists (select 1 from rota_queues where name in :names and (paused_until is null or paused_until > :now))

-- fragment: set_item_claimed
{set_claimed}, state = 'queued', due = case when due > :now then :now else due end, held_limit = null, held_key = null,
leads = null

-- name: stop_leading
-- Record that these items have collected their call.
update rota_jobs set leads = null where id in :ids and leads and worker = :worker

-- fragment: new_items
-- The items of a group that may join a call and have used no attempt, oldest first.
select id, state, claim from rota_jobs where {may_join} and claim = excused order by due, id

-- fragment: batch_is_full
-- Whether `many` new items wait, and no item is on its way to collect them.
case when coalesce((select state from ({new_items} limit 1) as oldest), 'scheduled') <> 'scheduled' then false
     when (select count(*) from ({new_items} limit :many) as waiting) < :many then false
     else not exists (select 1 from rota_jobs where {in_group} and due <= (select :now) and leads)
end

-- fragment: next_to_lead
-- The job `job_id` or else the oldest item, if it could join a call but is not yet due.
id = coalesce(:job_id, (select id from ({new_items} limit 1) as oldest))
and state = 'scheduled' and claim = 0 and {own_time_has_come} and (select {batch_is_full})

-- fragment: insert_item
-- Like `insert_one`. The item is queued to lead a call if `many` others wait, which it makes a full batch.
insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, key, key_waiting, created_at, context, leads)
select :job_id, :task, :queue, :args, :priority, case when fills then :now else coalesce(:run_at, :now + :delay) end,
       case when fills or coalesce(:run_at - :now, :delay) <= 0 then 'queued' else 'scheduled' end, :max_attempts, :key,
       :key_waiting, :now, :context, nullif(fills, false)
from (
    select case when coalesce(:run_at - :now, :delay) between 1 and :wait then {batch_is_full} else false end as fills limit 1
) as batch
where not exists (select 1 from rota_history where id = :job_id)
on conflict do nothing

-- name: count_items
-- How many new items of a group wait, up to `many`.
select count(*) from ({new_items} limit :many) as waiting
