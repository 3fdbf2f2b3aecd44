-- Claiming a queued job for a worker.

-- Return those of these queues that are not paused.
local function unpaused(queues)
  local pauses = call('HGETALL', PAUSES)
  if #pauses == 0 then return queues end
  local paused, rest = {}, {}
  -- PAUSES has [paused at, until, by] for each queue. A pause without an end lasts until the queue is resumed.
  for at = 1, #pauses, 2 do
    local ends_at = cmsgpack.unpack(pauses[at + 1])[2]
    paused[pauses[at]] = not ends_at or ends_at > now
  end
  if paused['\31all queues'] then return rest end -- `rota.rules.queues.pauses.ALL_QUEUES`
  for _, queue in ipairs(queues) do
    if not paused[queue] then rest[#rest + 1] = queue end
  end
  return rest
end

-- Record a worker's offer to run the next job inserted into one of these queues. The offer lasts until a job is delivered, the
-- worker withdraws the offer or a queue is paused, and for a few seconds at most.
-- `limited` lists the tasks that have limits. The offer covers such a task only if it is in `deliverable`; see
-- `PlainOnly.deliverable`.
--
-- An offer is stored as two packed values: the queues and the time. An offer with `limited` tasks has five: an empty list, the
-- time, the queues, `limited` and `deliverable`.
local function make_offer(worker, queues, skip_paused, limited, deliverable)
  if skip_paused then queues = unpaused(queues) end
  if call('HEXISTS', WORKERS, worker) == 0 then return end
  if limited then
    call('HSET', OFFERS, worker, pack({}, now, queues, limited, deliverable))
  else
    call('HSET', OFFERS, worker, pack(queues, now))
  end
end

-- Return the data shared by all jobs that a worker claims with these permits, or with none. Its `tail` is what a claim appends
-- to a plain job after the claim number; `base.lua` describes the format. A template with `permits` also has a `total`, in
-- which the caller counts the plain jobs that it claims with the template.
local function claim_template(worker, permits)
  if not permits or #permits == 0 then return {tail = pack(worker, now)} end
  local tail = pack(worker, now) .. NIL:rep(3) .. pack(permits) .. PERMITS_MARK
  local length = #tail + 2 -- including the two bytes of the length itself
  return {tail = tail .. string.char(math.floor(length / 256), length % 256), permits = permits, total = 0}
end

-- Return whether one of these permits is for this partition. A permit and a partition are both [limit name, key].
local function has_permit(permits, partition)
  for _, permit in ipairs(permits or {}) do
    if permit[1] == partition[1] and permit[2] == partition[2] then return true end
  end
end

-- For a plain job with `claims` earlier claims, return its packed form after this claim, and its reply. The reply contains the
-- job as it was before the claim.
function Packed.claim(id, packed, claims, template)
  local number = claims == 0 and '\1' or string.char(claims + 1) -- packed as one byte
  return packed .. number .. template.tail, REPLY_HEAD .. id .. NIL .. packed
end

-- Claim a plain job that has been removed from its waitlist, and return its reply. `running` is the worker's `running_key`.
local function claim_plain(running, id, packed, claims, template)
  local updated, reply = Packed.claim(id, packed, claims, template)
  job_cache[id], unsaved[id] = updated, updated
  add_running(running, id, updated)
  return reply
end

-- Claim a job that is in no index and no counter, and return its reply. `start` is the start time that the job has reserved
-- under a rate limit, if any. That time is recorded as the time of the claim.
local function claim_unindexed(worker, id, job, template, start)
  job[PARTITION] = nil
  -- The fairness key and the batch no longer matter once the job runs, so the job may take the cheaper plain form.
  if (job[FAIR] or job[BATCH]) and not (start or template.permits) and runs_plain(job) then
    job[PLAIN] = true
    local packed = pack_job(job)
    if plain_header(packed) then -- nil if the job has very long names or very many claims
      count_many(job[QUEUE], job[TASK], 'running', 1)
      return claim_plain(running_key(worker), id, packed, job[CLAIM], template)
    end
  end
  job[STATE] = 'running'
  job[WORKER] = worker
  job[CLAIMED] = start or now
  job[CLAIM] = job[CLAIM] + 1
  job[PERMITS] = template.permits
  if job[KEY_WAITING] then drop_key(id, job) end
  index_job(id, job)
  return job_reply(id, job, save(id, job))
end

-- Claim a job that has been removed from its waitlist, and return its reply. Unlike `claim_plain`, this works for any job.
local function claim_job(worker, id, job, template, start)
  count(job, -1)
  Turns.leave(id, job)
  if job[BATCH] then remove(items_key(job[BATCH], job[CLAIM] - job[EXCUSED]), id) end
  if job[PARTITION] and not has_permit(template.permits, job[PARTITION]) then -- other jobs may be held behind this one
    Partitions.request_recheck(Partitions.name(job[PARTITION]))
  end
  if job[EXPIRES] then remove(EXPIRING, id) end
  return claim_unindexed(worker, id, job, template, start)
end

-- Update the counters for plain jobs that changed state. `moved` maps a packed task and queue, as `plain_header` returns them,
-- to the number of such jobs.
local function count_plain(moved, from, to)
  for head, total in pairs(moved) do
    local task, queue = cmsgpack.unpack(head)
    count_many(queue, task, from, -total)
    count_many(queue, task, to, total)
  end
end
