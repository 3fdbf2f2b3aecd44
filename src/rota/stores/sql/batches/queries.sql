-- The queries of batches. A call is one run of the task function, with one batch of items. A group consists of the items that
-- may share a call. `rota.model.batches` describes how a job's context names its group.
--
-- An item's own time is when it would be due without a batch. The item is scheduled for its own time plus the wait of its
-- group, so that more items can arrive. When a batch is full, one item is queued early and marked with `leads`. This item is
-- the leader. The worker that claims the leader collects the other items for the same call.
--
-- `claim` counts a job's claims, and `excused` counts the claims that used no attempt. So `claim - excused` is the number of
-- attempts used. An item is new if it has used no attempt.
--
-- `(select :now)` lets Postgres evaluate the time once for the whole statement. `{greatest}` and `{least}` are the database's
-- functions for the larger and the smaller value.

-- fragment: is_batch_item
-- The context of an item begins with `{"rota.batch":`, and has the 32 characters of its group's id from position 17.
substr(context, 3, 11) = 'rota.batch"'

-- fragment: in_group
{is_batch_item} and substr(context, 17, 32) = :group_id

-- fragment: item_wait
-- The time that is added to a job's due time. It is the wait in the context for an item that has never been claimed, and zero
-- for any other job.
coalesce(case when claim = 0 and {is_batch_item} then {stored_wait} end, 0)

-- fragment: in_slack
-- Whether a requeued item waits only for its slack. The slack (`Completion.slack`) is an extra delay of at most half a second,
-- during which only a leader's call can take the item. `not_before` is the item's due time without the slack. The bound of half
-- a second ignores a stale `not_before`, which an earlier release of Rota may have left.
(claim > 0 and not_before <= (select :now) and due <= not_before + 500000)

-- fragment: own_time_has_come
-- Whether an item waits for nothing but its batch. The test uses the item's own wait, because earlier releases of Rota put
-- items with different waits in one group.
(state <> 'scheduled' or due <= (select :now) + {item_wait} or {in_slack})

-- fragment: due_after_links
-- The due time of a job that stops waiting for other jobs now. If the job is an item, its wait for a batch begins now, but
-- takes at most half of the time until the job expires.
{greatest}(coalesce(not_before, 0), (select :now),
           (select :now) + {least}({item_wait}, (coalesce(expires_at, :never) - (select :now)) / 2))

-- fragment: edited_due
-- The due time that an edit sets, or null if the edit sets no time. If the time is in the future and the job is an item, the
-- item's wait is added.
{given_due} + case when {given_delay} > 0 then {item_wait} else 0 end

-- fragment: may_join
-- Whether a call may take this item now, assuming that the item's wait is the group's `:wait`. A scheduled item that has been
-- claimed before must be due, or wait only for its slack.
{in_group} and worker is null and due <= (select :now) + :wait
and (state <> 'scheduled' or claim = 0 or due <= (select :now) or {in_slack})

-- fragment: joins_claim
-- Whether an `ItemClaim` takes this job. The job must have used `:number` attempts, and its `spared` must match
-- `ItemClaim.spared`. The worker must be registered, and none of the pauses `:names` may be in force.
--
-- `:until` is the latest due time to consider. In a claim of retried items, this bound keeps the search from reading through a
-- backlog of new items.
{may_join} and {own_time_has_come} and due <= :until and queue = :queue and claim - excused = :number
  and coalesce(spared, 0) = :spared
  and {worker_is_registered}
  and not exists (select 1 from rota_queues where name in :names and {pause_is_active})

-- fragment: set_item_claimed
{set_claimed}, state = 'queued', due = case when due > :now then :now else due end, held_limit = null, held_key = null,
leads = null

-- name: stop_leading
-- Record that these items have collected the other items of their call, and so no longer lead.
update rota_jobs set leads = null where id in :ids and leads and worker = :worker

-- fragment: new_items
-- The items of a group that may join a call and have used no attempt, oldest first.
select id, state, claim from rota_jobs where {may_join} and claim = excused order by due, id

-- fragment: missing_items
-- How many new items are missing from `:needed_items`, or null if a call is about to collect the waiting ones. That is so if
-- the oldest new item is no longer scheduled, or if none is missing and the group has a leader that is due.
case when coalesce((select state from ({new_items} limit 1) as oldest), 'scheduled') = 'scheduled' then (
    select :needed_items - count(*)
    from ({new_items} limit :needed_items) as waiting
    having count(*) < :needed_items or not exists (select 1 from rota_jobs where {in_group} and due <= (select :now) and leads)
) end

-- fragment: next_to_lead
-- Whether a job is to be queued as the leader of a full batch. It is the job `:job_id`, or the oldest item if that parameter is
-- null. The job must be scheduled, never claimed, and wait for nothing but its batch.
id = coalesce(:job_id, (select id from ({new_items} limit 1) as oldest))
and state = 'scheduled' and claim = 0 and {own_time_has_come} and (select {missing_items}) = 0

-- fragment: batch_of_item
-- How many items the batch of a new item is still `missing`. It is null unless the item is due within the group's wait.
select case when {given_delay} between 1 and :wait then {missing_items} end as missing limit 1

-- fragment: insert_item
-- Like `insert_one`. If `:needed_items` other items wait, the new item completes a batch, and is queued at once to lead the
-- call. `{batch}` is the row of `batch_of_item`.
insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, key, key_waiting, created_at, context, leads)
select :job_id, :task, :queue, :args, :priority, case when missing = 0 then :now else {given_due} end,
       case when missing = 0 or {given_delay} <= 0 then 'queued' else 'scheduled' end, :max_attempts, :key,
       :key_waiting, :now, :context, nullif(missing = 0, false)
from {batch}
where not exists (select 1 from rota_history where id = :job_id)
on conflict do nothing

-- name: count_items
-- How many new items of a group wait, up to `:needed_items`.
select count(*) from ({new_items} limit :needed_items) as waiting
