-- The queries for unique keys.

-- name: lock_debounced
-- Lock the other job that has this unique key, and return it with the partition that released it, if any. A job that may
-- have steps counts as running: they belong to its arguments. An item that leads a full batch returns its context.
update rota_jobs
set key_waiting = true
where key = :key and task = :task and id <> :job_id
returning id || '', worker is not null or (claim > 0 and waits is not null), created_at + 0, coalesce(not_before, due),
          case when state = 'queued' then held_limit end, held_key || '', case when leads then context end, :now

-- name: release_key
-- Take the unique keys away from these jobs.
update rota_jobs set key = null where id in :ids

-- name: replace_waiting
-- Overwrite a waiting job with a later call, and reset its attempts. A held job is requeued, as its limits may differ now.
update rota_jobs
set ({replaced_columns}) = (select {new.replaced_columns} from {each_job}),
    due = case when waits > 0 then due else :run_at end, not_before = case when waits > 0 then :run_at end,
    state = case when :run_at > :now or waits > 0 then 'scheduled' else 'queued' end, expires_at = :expires_at, max_due = :max_due,
    replaced = coalesce(replaced, 0) + :number, excused = claim, looks = 0, losses = 0, spared = null, reason = null,
    version = null, held_limit = null, held_key = null, leads = null
where id = :job_id

-- name: holder
-- The unfinished job of a task that has this unique key.
select id from rota_jobs where key = :key and task = :task
