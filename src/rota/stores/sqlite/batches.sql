-- SQLite's queries of batches.

-- fragment: fitting_items
select number
from (
    select number, sum(size) over (rows unbounded preceding) - size as before
    from (select rowid as number, length(args) as size {joining_items})
)
where before < :max_bytes

-- name: claim_items
-- Claim the items of an `ItemClaim`.
select {claimed_columns} from rota_jobs where rowid in ({fitting_items});
update rota_jobs set {set_item_claimed} where rowid in ({fitting_items})

-- name: start_full_batch
-- If a group has a full batch, queue an item to lead its call.
update rota_jobs set state = 'queued', due = :now, leads = true where {next_to_lead}
