-- The conditions that the queries of several features share.

-- fragment: is_ready
-- Whether a job is queued and not claimed. A running job keeps the state `queued`.
state = 'queued' and worker is null

-- fragment: is_own_claim
-- Whether this worker still has the job, under the claim `:number`.
worker = :worker and claim = :number

-- fragment: worker_is_registered
-- Whether this worker is registered, without which it may not claim.
exists (select 1 from rota_workers where id = :worker)

-- fragment: has_links
-- Whether the job `id` has steps, messages or other links.
(select true from rota_links where job = id limit 1) is not null

-- fragment: pause_is_active
-- Whether a row of rota_queues still pauses its queue.
(paused_until is null or paused_until > :now)

-- fragment: matches_queue_and_task
-- Whether a job has the queue and the task of a filter. A null parameter matches all jobs.
(:queue is null or queue = :queue) and (:task is null or task = :task)

-- fragment: is_held_by_r
-- Whether the partition `r` holds a job.
state = 'held' and held_limit = r.name and held_key = r.key

-- fragment: is_held_by_hop
-- Whether the partition `hop` holds a job. `hop` is a step in a walk over the queues of partitions.
state = 'held' and held_limit = hop.name and held_key = hop.key

-- fragment: link_is_pending
-- Whether a link has yet to be settled. This is the condition of the index of such links.
stage in ('new', 'ended', 'abandoned')

-- fragment: is_named_link
-- Whether a link belongs to the job `:job_id` and has the name `:name`.
job = :job_id and name = :name
