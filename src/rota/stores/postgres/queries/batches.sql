-- Postgres's queries of batches.

-- fragment: greatest
greatest

-- fragment: least
least

-- fragment: wait_text
-- The text of `Group.wait`. An item's context begins with `{"rota.batch":["<32 digits>",<size>,<wait>]`, so character 49 is the
-- quote after the group's id, and the wait is the third comma-separated part from there.
split_part(split_part(substr(context, 49, 40), ']', 1), ',', 3)

-- fragment: stored_wait
-- The wait as a number, or null unless it has 1 to 18 digits, which always fit a bigint. The test uses `ltrim`, because a
-- regular expression would take a quarter of the time of an item's claim.
case when length({wait_text}) between 1 and 18 and ltrim({wait_text}, '0123456789') = '' then {wait_text}::bigint end

-- fragment: batch
batch

-- fragment: unseen_writers
-- At least the number of transactions that began to write before this one, and that this statement does not see.
(select count(*) from pg_snapshot_xip(pg_current_snapshot()))
+ greatest(0, pg_current_xact_id()::text::bigint - pg_snapshot_xmax(pg_current_snapshot())::text::bigint)

-- fragment: note_group
-- Transactions that commit together do not see each other's items. This has `promote` count the group `:name` afterwards.
insert into rota_resizes (name, key) select :name, ''

-- name: insert_item
-- Insert one item, unless its id or key is taken, and wake workers for it. A scheduled item wakes nobody if another item of its
-- group is due first, because workers read their timers again at that time. The earlier item must be due more than `span` from
-- now, so that this insert has committed by then. `state || ''` keeps the planner from choosing an index on the state.
-- The group is noted if the commit may come at any time, or if one item from each unseen writer would fill the batch. A writer
-- of several items notes the group itself. Of two writers that overlap, the later one has an unseen writer, and only then is
-- the note a timer that is due now. Any other note waits for the next poll.
with batch as ({batch_of_item}),
added as ({insert_item} returning queue, state),
noted as (
    {note_group} from added
    where state = 'scheduled' and (:span = :never or (select missing <= {unseen_writers} from batch))
    returning case when {unseen_writers} > 0 then 0 end as timer_in
)
select case
    when state = 'scheduled' and timer_in is null and (
        select true
        from rota_jobs as earlier
        where {in_group} and due > (select :now) + :span and due <= (select {given_due})
          and state || '' = 'scheduled'
        order by due, id
        limit 1
    ) then 0
    else (
        select count(pg_notify(channel, ''))
        from (
            select queue, (state = 'queued')::integer as jobs,
                   case when state = 'scheduled' then coalesce(timer_in, {given_delay}) end as timer_in
        ) as a
        cross join {channels_to_wake}
        where :notifies
    )
end
from added left join noted on true

-- name: claim_items
-- Claim the items of an `ItemClaim`. The worker's row is locked as in `claim`.
with this_worker as (select id from rota_workers where id = :worker for key share)
update rota_jobs set {set_item_claimed}
where exists (select 1 from this_worker)
  and id = any(array(
      with listed as (
          select id, octet_length(args) as size from rota_jobs where {joins_claim} order by due, id limit :limit
          for update skip locked
      )
      {ids_within_max_bytes}
  ))
returning {claimed_columns}

-- name: start_full_batch
-- If a group has a full batch, queue an item to lead its call, and wake a worker. After an insert, `job_id` is one of the
-- inserted jobs, so that the caller's transaction locks no other job. Otherwise `job_id` is null, and the oldest item leads.
-- If no item is queued, the group is noted as in `insert_item`, unless `name` is null.
with arrived as (
    update rota_jobs
    set state = 'queued', due = :now, leads = true
    where id = any(array(select id from rota_jobs where {next_to_lead} for no key update skip locked))
    returning id, {arrival_columns}
),
noted as (
    {note_group} where :name is not null and not exists (select 1 from arrived)
    returning case when (:notifies or :job_id is null) and {unseen_writers} > 0 then ({wake_timekeepers}) end
)
select id, ({wake_for_arrived}) from arrived where :notifies or :job_id is null
