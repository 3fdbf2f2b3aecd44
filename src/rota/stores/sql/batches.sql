-- The queries of batches. `rota.model.batches` describes how a job's context names its group.

-- fragment: in_group
substr(context, 3, 11) = 'rota.batch"' and substr(context, 17, 32) = :key

-- fragment: may_join
-- Whether a call may take this item now. Only an item that has never been claimed was delayed by the group's wait.
{in_group} and worker is null and due <= (select :now) + :wait
and (state <> 'scheduled' or claim = 0 or due <= (select :now))

-- fragment: joining_items
-- The items of an `ItemClaim`. The bound on retried items keeps the search from passing a backlog of new ones.
from rota_jobs
where {may_join} and due <= :until and queue = :queue and claim - excused = :number
  and exists (select 1 from rota_workers where id = :worker)
  and not exists (select 1 from rota_queues where name in :names and (paused_until is null or paused_until > :now))
order by due, id
limit :limit

-- fragment: set_item_claimed
{set_claimed}, state = 'queued', due = case when due > :now then :now else due end, held_limit = null, held_key = null,
leads = null

-- name: stop_leading
-- Record that these items have collected their call.
update rota_jobs set leads = null where id in :ids and leads and worker = :worker

-- fragment: new_items
select id, state, claim from rota_jobs where {may_join} and claim = excused order by due, id

-- fragment: batch_is_full
-- Whether `many` new items wait, and no item is on its way to collect them.
case when coalesce((select state from ({new_items} limit 1) as oldest), '') <> 'scheduled' then false
     when (select count(*) from ({new_items} limit :many) as waiting) < :many then false
     else not exists (select 1 from rota_jobs where {in_group} and due <= (select :now) and leads)
end

-- fragment: next_to_lead
-- The job `job_id` or else the oldest item, if it could join a call but is not yet due.
id = coalesce(:job_id, (select id from ({new_items} limit 1) as oldest))
and state = 'scheduled' and claim = 0 and due <= (select :now) + :wait and (select {batch_is_full})

-- name: count_items
-- How many new items of a group wait, up to `many`.
select count(*) from ({new_items} limit :many) as waiting
