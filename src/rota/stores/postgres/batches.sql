-- Postgres's queries of batches.

-- name: claim_items
-- Claim the items of an `ItemClaim`. The worker's row is locked as in `claim`.
with this_worker as (select id from rota_workers where id = :worker for key share)
update rota_jobs set {set_item_claimed}
where exists (select 1 from this_worker)
  and id = any(array(
      with listed as (select id, octet_length(args) as size {joining_items} for update skip locked)
      {ids_within_max_bytes}
  ))
returning {claimed_columns}

-- name: start_full_batch
-- If a group has a full batch, queue an item to lead its call, and wake a worker. An insert names one of its own jobs, so
-- that the caller's transaction locks no other.
with arrived as (
    update rota_jobs
    set state = 'queued', due = :now, leads = true
    where id = any(array(select id from rota_jobs where {next_to_lead} for no key update skip locked))
    returning {arrival_columns}
)
select ({wake_for_arrived}) from arrived where :notifies or :job_id is null
