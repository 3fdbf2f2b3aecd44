-- flags: none
-- Rescue up to `limit` jobs of workers whose lease has expired, and delete each such worker once it has no jobs: [now, limit].
-- Returns the jobs with the fields of `Lost`, and the time until the next lease expires. A job that is released because it
-- never started counts against `limit`, but is not returned.

local limit = input[2]
local lost, released = {}, 0

-- A job that is lost with its worker normally uses an attempt, which the job's LOSSES counts. After SUSPECT_AFTER such losses,
-- the job is a *suspect*: it may be what crashes its workers. A suspect that is lost together with other jobs may not have
-- caused that crash, so it is *spared*: the loss uses no attempt, and counts in SPARED instead. Once LOSSES and SPARED add up
-- to SPARED_UNTIL, every loss uses an attempt again.
local SUSPECT_AFTER, SPARED_UNTIL = 2, 8 -- see rules/retry/crashes.py
local WORKER_BATCH = 1000 -- expired workers examined per call

-- Release, requeue or end one job of a lost worker. `alone` is whether the job was the worker's only job.
local function rescue(worker, name, records_starts, id, alone)
  local job = owned(worker, id)
  if not job then return end
  local attempt = job[CLAIM] - job[EXCUSED]
  local last = attempt >= job[MAX_ATTEMPTS]
  -- A job that never started does not lose its last attempt. A missing START_CLAIM shows that the job never started only if the
  -- worker records starts.
  if last and records_starts and not (job[START_CLAIM] or job[CANCELLING]) then
    release_job(worker, id, 'its worker was lost before it started', 'unstarted')
    released = released + 1
    return
  end
  local who = name == '' and worker or name .. ' (' .. worker .. ')'
  local reason = 'worker lost: the lease of ' .. who .. ' ran out'
  local losses = job[LOSSES] or 0
  -- A suspect is not spared if it was alone, runs at most once, or is being cancelled.
  local spared = losses >= SUSPECT_AFTER and losses + (job[SPARED] or 0) < SPARED_UNTIL
    and not (alone or job[AT_MOST_ONCE] or job[CANCELLING])
  local cause
  if job[AT_MOST_ONCE] and not job[CANCELLING] then
    reason, cause = 'interrupted: ' .. reason, 'interrupted'
  elseif spared then
    cause = 'lost_together'
  elseif alone and job[START_CLAIM] and losses >= SUSPECT_AFTER then
    -- This cause blames the suspect for the crash.
    reason, cause = reason .. ', and it had no other job', 'lost_alone'
  end
  record_attempt(id, job, 'lost', now - (job[CLAIMED] or now), 'WorkerLost', reason, '', cause)
  if job[CANCELLING] then
    finish_job(id, job, 'cancelled', reason)
  elseif (last and not spared) or job[AT_MOST_ONCE] then
    finish_job(id, job, 'failed', reason)
  else
    if job[START_CLAIM] then job[EXPIRES] = nil end -- the job has started, so it can no longer expire
    if spared then
      job[EXCUSED] = job[EXCUSED] + 1
      job[SPARED] = (job[SPARED] or 0) + 1
    else
      job[LOSSES] = losses + 1
    end
    requeue(id, job, reason)
  end
  lost[#lost + 1] = record(id, job[TASK], job[QUEUE], attempt, worker, job[STATE], name)
end

for _, worker in ipairs(call('ZRANGEBYSCORE', LEASES, '-inf', now, 'LIMIT', 0, WORKER_BATCH)) do
  if #lost + released >= limit then break end
  local row = call('HGET', WORKERS, worker)
  local name = row and cmsgpack.unpack(row)[NAME] or ''
  local ids = call('HRANDFIELD', running_key(worker), limit - #lost - released) -- a stalled worker may have many
  fetch(ids)
  local records_starts = call('HEXISTS', WORKER_STARTS, worker) == 1
  local alone = call('HLEN', running_key(worker)) == 1
  for _, id in ipairs(ids) do rescue(worker, name, records_starts, id, alone) end
  flush()
  -- If `limit` has left exactly one job, the next rescue would mistake it for the worker's only job, and blame it if it is a
  -- suspect. Rescue such a suspect now, with `alone` false.
  if call('HLEN', running_key(worker)) == 1 then
    local id = call('HRANDFIELD', running_key(worker))
    local job = load(id)
    if job and (job[LOSSES] or 0) >= SUSPECT_AFTER then rescue(worker, name, records_starts, id, false) end
    flush()
  end
  if call('EXISTS', running_key(worker)) == 0 then delete_worker(worker) end
end

local next_lease = call('ZRANGE', LEASES, 0, 0, 'WITHSCORES')[2]
return done(array(2) .. list(lost) .. pack(next_lease and math.max(0, next_lease - now) or nil))
