-- Workers and their running jobs.

-- The positions of the fields of a worker's row that scripts use, and the number of fields. A worker's running jobs, lease
-- expiry and idle status are in separate keys.
local NAME, LEASE, STARTED, WORKER_FIELDS = 1, 7, 9, 10

-- The limits that each worker declares. They are stored apart from its row.
local WORKER_LIMITS = base .. ':worker_limits'

-- The workers that record the starts of their jobs; see `record_starts.lua`.
local WORKER_STARTS = base .. ':worker_starts'

-- For each worker that serves all queues, the queues that it leaves out.
local WORKER_EXCLUSIONS = base .. ':worker_exclusions'

-- The versions above 1 of each worker's tasks.
local WORKER_TASK_VERSIONS = base .. ':worker_task_versions'
-- Further fields of `WorkerRow`, each in a hash by worker.
local WORKER_FAULTS = base .. ':worker_faults'
local WORKER_RETENTIONS = base .. ':worker_retentions'
local WORKER_QUEUE_SLOTS = base .. ':worker_queue_slots'
local WORKER_SUPERVISORS = base .. ':worker_supervisors'

-- The workers that take requests, the last request to each, and those that have stopped claiming on request.
local WORKER_TAKES_REQUESTS = base .. ':worker_takes_requests'
local WORKER_REQUESTS = base .. ':worker_requests'
local QUIET_WORKERS = base .. ':quiet_workers'

-- Clean up a running job whose Redis key was deleted. The copy in the worker's running hash is put into `job_cache`, so that
-- the usual functions can unindex and delete the job.
local function drop_missing_running(worker, id)
  job_cache[id] = call('HGET', running_key(worker), id)
  local job = job_cache[id] and load(id)
  if job and job[STATE] == 'running' and job[WORKER] == worker then
    if key_holder(job) ~= id then -- the job holds no unique key: another job may hold it by now
      if job[KEY] then remove(KEY_INDEX, key_member(job[KEY], id)) end
      job[KEY] = nil
    end
    unindex_job(id, job)
    delete_job(id, job)
  end
  job_cache[id] = false
end

-- Return whether a job exists and still runs under this claim of this worker.
local function is_current_claim(job, worker, claim)
  return job and job[STATE] == 'running' and job[WORKER] == worker and job[CLAIM] == claim
end

-- Return the job `id` if this worker is running it. Otherwise the entry in the worker's running hash is stale: remove it and
-- return nil.
local function owned(worker, id)
  local job = load(id)
  if job and job[STATE] == 'running' and job[WORKER] == worker then return job end
  if not job then drop_missing_running(worker, id) end
  remove_running(running_key(worker), id)
end

-- Requeue a worker's job without using an attempt. A job that is being cancelled is cancelled instead, and a job that has
-- started and runs at most once fails. Returns whether the worker had the job.
-- `cause` is optional, and is recorded with the release. A release with a cause also counts in the job's SPARED.
local function release_job(worker, id, reason, cause)
  local job = owned(worker, id)
  if not job then return false end
  local took = math.max(0, now - (job[CLAIMED] or now))
  if job[CANCELLING] then
    record_attempt(id, job, 'cancelled', took, nil, 'cancelled while running', '')
    finish_job(id, job, 'cancelled', 'cancelled while running')
  elseif job[AT_MOST_ONCE] then
    record_attempt(id, job, 'lost', took, 'WorkerLost', 'interrupted: ' .. reason, '', 'interrupted')
    finish_job(id, job, 'failed', 'interrupted: ' .. reason)
  else
    record_attempt(id, job, 'released', took, nil, reason, '', cause)
    job[EXCUSED] = job[EXCUSED] + 1
    if cause then job[SPARED] = (job[SPARED] or 0) + 1 end
    if job[START_CLAIM] then job[EXPIRES] = nil end -- the job has started, so it can no longer expire
    requeue(id, job, reason)
  end
  return true
end

-- A hash with two fields: 'tasks' is a digest of the tasks that a worker skips, and 'rescanned_at' is when the worker last
-- searched the skipped jobs for a job that it had missed. See `skipping.lua`.
local function skipping_key(worker) return base .. ':skipped:' .. worker end

-- Delete a worker that has no running jobs left.
local function delete_worker(worker)
  local hashes = {
    WORKERS, WORKER_LIMITS, WORKER_VERSIONS, WORKER_STARTS, WORKER_EXCLUSIONS, WORKER_TASK_VERSIONS, WORKER_FAULTS,
    WORKER_RETENTIONS, WORKER_TAKES_REQUESTS, WORKER_REQUESTS, QUIET_WORKERS, WORKER_QUEUE_SLOTS, WORKER_SUPERVISORS, OFFERS,
  }
  for _, key in ipairs(hashes) do call('HDEL', key, worker) end
  call('ZREM', LEASES, worker)
  call('SREM', IDLE_WORKERS, worker)
  call('DEL', skipping_key(worker))
  Partitions.recheck_all()
end
