-- flags: none
-- Run a quick check for missing keys, and choose the process that repairs them: [now, repairer]. Returns true if this process
-- should repair, false if there is no damage, and nil if another process that was seen recently is repairing.
-- `prelude/repair.lua` describes the fields of DAMAGE.
--
-- A check that would have to read too much (see MAX_CHECKED) is skipped and counts as passed.

local repairer = input[2]
local STATES = {'scheduled', 'queued', 'held', 'running', 'succeeded', 'failed', 'cancelled'}
-- A check is skipped if it would read more than MAX_CHECKED waitlist names, partitions, workers or running jobs, or more than
-- twice that many counters.
local MAX_CHECKED = 500
local SAMPLE = 100 -- jobs sampled to check that they exist and are indexed
-- Another process takes over once the repairer has not been seen for REPAIRER_TIMEOUT. A finished repair is reported for a DAY.
local REPAIRER_TIMEOUT, DAY = 180000000, 86400000000

-- Return whether the counters match the sizes of the indexes.
local function counts_match()
  if call('EXISTS', COUNTS) == 0 and call('EXISTS', ALL) == 1 then return false end
  if call('HLEN', COUNTS) > 2 * MAX_CHECKED
    or call('SCARD', base .. ':queued') + call('SCARD', base .. ':held') > MAX_CHECKED then
    return true
  end
  local numbers, sums, total = call('HGETALL', COUNTS), {}, 0
  for at = 1, #numbers, 2 do
    -- A counter's name is queue, task and state, joined by NUL. The pattern takes the part after the last NUL.
    local state, size = numbers[at]:match('(%Z*)$'), tonumber(numbers[at + 1])
    sums[state] = (sums[state] or 0) + size
    total = total + size
  end
  for _, state in ipairs(STATES) do
    if (sums[state] or 0) ~= count_in_state(state) then return false end
  end
  return total == call('ZCARD', ALL)
end

-- Return whether each of SAMPLE consecutive jobs exists and is in its indexes.
local function sample_is_intact()
  local size = call('ZCARD', ALL)
  if size == 0 then return true end
  local from = now % math.max(1, size - SAMPLE + 1) -- the time stands in for a random number
  local ids = call('ZRANGE', ALL, string.format('%.0f', from), string.format('%.0f', from + SAMPLE - 1))
  fetch(ids)
  for _, id in ipairs(ids) do
    local job = load(id)
    if not (job and is_indexed(id, job) and is_key_indexed(id, job) and is_in_waiting_indexes(id, job)) then return false end
  end
  return true
end

-- Return whether every registered worker has a lease.
local function have_leases()
  local workers = call('HKEYS', WORKERS)
  if #workers > MAX_CHECKED then return true end
  for _, worker in ipairs(workers) do
    if not call('ZSCORE', LEASES, worker) then return false end
  end
  return true
end

-- Return whether the partitions' running and held counts are correct.
local function partitions_match()
  if call('ZCARD', PARTITIONS) > MAX_CHECKED or call('SCARD', base .. ':held') > MAX_CHECKED
    or count_in_state('running') > MAX_CHECKED then
    return true
  end
  local taken = permits_in_use()
  local held = 0
  for _, partition in ipairs(call('ZRANGE', PARTITIONS, 0, -1)) do
    local status = Partitions.read(partition)
    if status.running ~= (taken[partition] or 0) then return false end
    -- A partition that holds jobs must be scheduled for a recheck.
    if status.held > 0 and not (status.recheck_at and call('SISMEMBER', HOLDING_LIMITS, status.name) == 1) then return false end
    taken[partition] = nil
    held = held + status.held
  end
  local has_unlisted_partition = next(taken) ~= nil
  return not has_unlisted_partition and held == count_in_state('held')
end

-- `seen_by` is the process that owns the repair, and `seen` is when it last renewed its ownership. `repairer` is the caller.
-- The checks run only if no damage is known yet.
local since, seen_by, seen, repaired = unpack(call('HMGET', DAMAGE, 'since', 'mender', 'seen', 'mended'))
if not since then
  if repaired and now - repaired > DAY then call('DEL', DAMAGE) end
  if counts_match() and sample_is_intact() and have_leases() and partitions_match() then return done(pack(false)) end
  mark_damaged()
end
if seen_by and seen_by ~= repairer and math.abs(now - seen) < REPAIRER_TIMEOUT then return done(pack(nil)) end
call('HSET', DAMAGE, 'mender', repairer, 'seen', now)
return done(pack(true))
