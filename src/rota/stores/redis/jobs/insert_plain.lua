-- flags: allocates-memory, skips-transfer-lock
-- Insert one plain job: [now, id, task, queue, priority, run_at, delay]. ARGV[2] is the job's header, the packed fields before
-- CREATED. If the id is taken, nothing changes and the result is false.
--
-- For a single job, the batching in `insert` costs more than the writes, so this script writes directly and builds keys inline.
-- It checks the transfer lock itself.
--
-- If the queue is empty and an idle worker has offered to run the job, the script *delivers* the job: it claims the job for
-- that worker and publishes it on the worker's channel. The message is the job in the form of `job_reply`, or [that reply,
-- permits] if the job took a permit.

local id, task, queue, priority, run_at, delay = unpack(input, 2, 7)
local header, on_cluster = ARGV[2], ARGV[3]
local band = string.format('queued:%d:', priority) .. queue
local key = base .. ':' .. band -- the waitlist of this queue and priority
-- This set exists while fairness keys take turns in the waitlist; see `turns.lua`.
local fair_set = base .. ':turns:' .. band

-- One command tests four keys. EXISTS counts a repeated key each time, so the waitlist (`key`) adds 1 to the sum, IDLE_WORKERS
-- adds 2, and the lock and the fair set add 4 each. The lock and the fair set share a weight because both are rare. If either
-- exists, the lock is read to tell them apart. The lock's field 'words' is its error message.
local idle, lock = IDLE_WORKERS, TRANSFER_LOCK
local found = call('EXISTS', key, idle, idle, lock, lock, lock, lock, fair_set, fair_set, fair_set, fair_set)
local others_wait = found % 2 == 1
local any_idle = found % 4 >= 2
local locked_or_fair = found >= 4
local locked = locked_or_fair and call('HGET', TRANSFER_LOCK, 'words')
if locked then return redis.error_reply(locked) end

local due = run_at or now + delay
local state = due > now and 'scheduled' or 'queued'
local packed = PLAIN_HEAD .. header .. pack(now, state, due)
if call('SETNX', job_key(id), packed) == 0 then return pack(false) end
call('ZADD', ALL, '0', id)

-- End the script.
local function count_and_notify(wakes_workers)
  call('HINCRBY', COUNTS, queue .. '\0' .. task .. '\0' .. state, '1')
  if wakes_workers then call(PUBLISH, base .. ':ring', '') end
  return NIL
end

-- Add the job to its waitlist.
local function enqueue()
  call('ZADD', key, due, id)
  if locked_or_fair then -- not locked, so fairness keys take turns here; the job joins them under the empty key
    call('ZADD', fair_set, 0, '\0' .. string.format('%018.0f', math.max(due, 0)) .. id)
  end
  if not others_wait then -- a non-empty waitlist is already registered
    call('ZADD', base .. ':queued:priorities:' .. queue, priority, priority)
    call('SADD', base .. ':queued', queue)
  end
  return count_and_notify(any_idle)
end

if state == 'scheduled' then
  call('ZADD', base .. ':scheduled', due, id)
  -- Idle workers are woken only if this job is the next to become due. Otherwise they read their timers again at that time.
  return count_and_notify(any_idle and call('ZCOUNT', base .. ':scheduled', now + 1, due) == 1)
end
-- A queue without registered priorities has no queued jobs, so a delivery overtakes none.
if others_wait or not any_idle or call('EXISTS', base .. ':queued:priorities:' .. queue) == 1 then return enqueue() end

-- stage: Only a job for an idle worker needs the code that delivers it.

-- Sample a few offers and deliver the job to the first worker whose offer is valid. Returns true if the job was delivered. A
-- dead worker is recognized by its expired lease or its missing subscription.
local function deliver()
  local MAX_OFFER_AGE = 10 * 1000000 -- an older offer may be from a hung worker; a healthy one renews it
  local offers, leases, channel_prefix = base .. ':offers', base .. ':leases', base .. ':ring:'

  -- Return whether this job may take a permit from the limit `name`, which is a concurrency limit without a key. The limit must
  -- hold no jobs, because those would come first, and must not be in a cooldown, which ends at 'closed'. `declared` is the
  -- limit's size unless LIMITS overrides it.
  -- The job may take only a permit that a prefetched job could take, because a delivered job may not start at once either: a
  -- frozen worker would keep the permit until its lease expires.
  local function has_free_permit(name, declared)
    local running, held, closed = unpack(call('HMGET', partition_key(name .. '\0'), 'running', 'held', 'closed'))
    local size = tonumber(call('HGET', LIMITS, name)) or declared
    local is_open = (tonumber(closed) or 0) <= now
    return not held and is_open and (tonumber(running) or 0) < Limits.prefetch_capacity(size)
  end

  -- Return whether an offer covers this job, and the job's permits if it needs any. The parameters are the values that
  -- `make_offer` stores:
  -- - `since` is when the offer was made.
  -- - `limited` lists the worker's tasks that have limits. The offer covers such a task only if `deliverable` maps the task to
  --   its limit, as [name, declared size].
  -- - An offer with `limited` tasks has its queues in `plain_queues`. Any other offer has them in `queues`.
  local function offer_applies(queues, since, plain_queues, limited, deliverable)
    local is_real_clock = not input[1] -- age is meaningless with a simulated clock
    if is_real_clock and now - since > MAX_OFFER_AGE then return false end
    local permits
    for _, each in ipairs(limited or {}) do
      if each == task then
        local limit = deliverable and deliverable[task]
        if not limit then return false end
        local name, declared = limit[1], limit[2]
        if not has_free_permit(name, declared) then return false end
        permits = {{name, ''}}
      end
    end
    for _, each in ipairs(plain_queues or queues) do
      if each == queue then return true, permits end
    end
  end

  -- Return whether the channel has a subscriber on this node. A message also reaches subscribers on other nodes, such as a
  -- demoted primary, but PUBLISH does not count them. Without this check, the script would conclude that the delivery had
  -- failed and leave the job queued, while a worker on another node ran the job.
  -- Outside a cluster, the Redis user need not have the permission for this check. If the check is refused there, the result is
  -- true.
  local function listens_here(channel)
    local subscribers = redis.pcall('PUBSUB', on_cluster and 'SHARDNUMSUB' or 'NUMSUB', channel)[2]
    if subscribers then return subscribers > 0 end
    return not on_cluster
  end

  local found = call('HRANDFIELD', offers, 8, 'WITHVALUES') -- worker ids, each followed by the worker's packed offer
  for at = 1, #found, 2 do
    local worker = found[at]
    local applies, permits = offer_applies(cmsgpack.unpack(found[at + 1]))
    if applies and tonumber(call('ZSCORE', leases, worker) or 0) > now then
      call('HDEL', offers, worker)
      local channel = channel_prefix .. worker
      local message = REPLY_HEAD .. id .. NIL .. packed
      if permits then message = array(2) .. message .. pack(permits) end
      if listens_here(channel) and call(PUBLISH, channel, message) > 0 then
        local updated = packed .. '\1' .. claim_template(worker, permits).tail -- '\1' is the packed claim number
        -- Take the permit. A partition is listed in PARTITIONS when it gets its first running job.
        local partition = permits and permits[1][1] .. '\0'
        if partition and call('HINCRBY', partition_key(partition), 'running', 1) == 1 then
          call('ZADD', PARTITIONS, 0, partition)
        end
        call('SET', job_key(id), updated)
        call('HSET', base .. ':running:' .. worker, id, updated)
        state = 'running'
        return true
      end
    end
  end
end

if deliver() then return count_and_notify(false) end
return enqueue()
