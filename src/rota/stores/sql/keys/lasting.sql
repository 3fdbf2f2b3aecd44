-- The queries of lasting keys. An entry is [task, key, job, created_at, expires_at, digest, jobs, span], and may end early.

-- fragment: key_columns
-- The fields of `LastingKey`, as expressions, so that column converters on the caller's connection do not apply to them.
k.task || '', k.key || '', cast(k.job as text), k.created_at + 0, k.expires_at + 0, k.digest || '', k.jobs || ''

-- fragment: or_replace_key
on conflict (task, key) do update
set job = excluded.job, created_at = excluded.created_at, expires_at = excluded.expires_at, digest = excluded.digest,
    jobs = excluded.jobs

-- name: reserve_keys
-- Add keys as expired ones, unless they are stored, and return the jobs of those that were added.
insert into rota_keys (task, key, job, created_at, expires_at)
select task, key, job, 0, 0 from ({key_entries}) as e where true
on conflict do nothing
returning cast(job as text)

-- name: reserve_expired_key
-- Give a key to another job if it has expired. It stays expired.
update rota_keys set job = :job_id, created_at = 0, expires_at = 0
where task = :task and key = :key and expires_at <= :now
returning 1

-- name: confirm_keys
-- Let reserved keys last for their spans from now, or forever without one.
insert into rota_keys (task, key, job, created_at, expires_at, digest, jobs)
select task, key, job, :now, :now + span, digest, jobs from ({key_entries}) as e where true
{or_replace_key}

-- name: find_keys
-- The current time with each of these keys that is stored.
select :now, {key_columns} from ({key_entries}) as e {join_key_of_entry}

-- name: list_keys
-- The keys that follow this one.
select {key_columns} from rota_keys as k where (task, key) > (:task, :key) order by task, key limit :limit

-- name: delete_key
-- Delete a key if this job has it.
delete from rota_keys where task = :task and key = :key and job = :job_id

-- name: load_keys
-- Import keys.
insert into rota_keys (task, key, job, created_at, expires_at, digest, jobs)
select task, key, job, created_at, expires_at, digest, jobs from ({key_entries}) as e where true
{or_replace_key}

-- name: extend_keys
-- Extend those of the first `limit` expired keys whose requests still have a job.
update rota_keys set expires_at = :now + :span where {first_expired_keys} and {request_has_job} returning 1

-- name: prune_keys
-- Delete the others.
delete from rota_keys where {first_expired_keys} and not {request_has_job} returning 1

-- name: used_keys
-- Those of these unique keys that a stored job has.
select e.key from ({key_entries}) as e
where (select 1 from rota_jobs as j where j.key = e.key and j.task = e.task) is not null
   or (select 1 from rota_history as h where h.key = e.key and h.task = e.task limit 1) is not null

-- name: scheduled_at
-- The ids of scheduled jobs with this due time.
select cast(id as text) from rota_jobs where state = 'scheduled' and due = :run_at limit :limit
