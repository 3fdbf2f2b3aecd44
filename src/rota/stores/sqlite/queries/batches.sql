-- SQLite's queries of batches.

-- fragment: greatest
max

-- fragment: least
min

-- fragment: stored_wait
-- The wait in an item's context. The context begins with the item's group, [id, size, wait]. The id has a fixed length, so the
-- size always starts at character 51, and the wait follows the next comma. The cast ignores the text after the number.
cast(substr(context, 51 + instr(substr(context, 51, 20), ','), 20) as integer)

-- fragment: batch
({batch_of_item})

-- name: insert_item
-- Insert one item, unless its id or key is taken.
{insert_item}
returning 1

-- name: insert_item_no_returning
-- Like `insert_item`, for callers that can read the row count.
{insert_item}

-- name: first_items
-- The row ids of the items of an `ItemClaim`. The oldest items are chosen, and then sorted into claim order.
select json_group_array(number)
from (
    select number
    from (select rowid as number, priority, due, id from rota_jobs where {joins_claim} order by due, id limit :limit)
    order by priority desc, due, id
)

-- name: claim_items
-- Claim the items with these row ids, which were found in this transaction.
select json_group_array(json_array({claimed_columns})) as packed from rota_jobs where rowid in :rowids;
update rota_jobs set {set_item_claimed} where rowid in :rowids

-- name: start_full_batch
-- If a group has a full batch, queue an item to lead its call.
update rota_jobs set state = 'queued', due = :now, leads = true where {next_to_lead}
returning id
