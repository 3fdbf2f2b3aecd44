-- Partition queries for claims under limits.

local RESERVED_PERMITS = 100 -- see rules/limits/admission.py

local MAX_UNKNOWN_PARTITIONS = 1000 -- partitions examined for each limit that the worker does not declare

local Limits = {}

-- A partition with held jobs is rechecked at least this often.
local RECHECK_INTERVAL = 60000000

-- Return how many permits prefetched jobs may use. The last hundred, or half if that is fewer, are for jobs that start at once.
function Limits.prefetch_capacity(capacity) return math.max(math.floor(capacity / 2), capacity - RESERVED_PERMITS) end

-- A size is [concurrency], or for a rate [nil, interval, starts, period, burst, has costs, has margin].
local CONCURRENCY, INTERVAL, STARTS, PERIOD, BURST, HAS_COSTS, HAS_MARGIN = 1, 2, 3, 4, 5, 6, 7

local MARGIN_DIVISOR, MAX_MARGIN = 40, 250000 -- see rules/limits/sizes.py

local UNIT_LENGTHS = {s = 1000000, m = 60000000, h = 3600000000, d = 86400000000}

-- Return the size that applies to a partition, as `rota.rules.limits.admission.size_of` does, and set its `key_size`.
function Limits.size_of(status, sizes)
  local size = sizes[status.name]
  status.key_size = size and Partitions.key_size(status.name, status.key)
  if not status.key_size then return size end
  local starts, multiple, unit = status.key_size:match('^(%d+)/(%d*)(%a)$')
  local key_has_rate = starts ~= nil
  -- A key's size is ignored unless it is of the same kind as the limit's.
  if size[CONCURRENCY] then
    if key_has_rate then return size end
    return {tonumber(status.key_size)}
  end
  if not key_has_rate then return size end
  local period = (tonumber(multiple) or 1) * UNIT_LENGTHS[unit]
  if size[HAS_MARGIN] then period = period + math.min(period / MARGIN_DIVISOR, MAX_MARGIN) end
  return {nil, math.ceil(period / tonumber(starts)), tonumber(starts), period, size[BURST], size[HAS_COSTS]}
end

-- Return [name, key, size] for those of these partitions whose key has a size of its own.
function Limits.key_sizes(partitions)
  local found = {}
  for _, status in pairs(partitions) do
    if status.key_size then found[#found + 1] = {status.name, status.key, status.key_size} end
  end
  return found
end

-- Return the time in which this many units of a rate are replenished, up to a century.
function Limits.span(size, units)
  if units == 1 then return size[INTERVAL] end
  local century = 3153600000000000
  return math.min(math.ceil(units * size[PERIOD] / size[STARTS]), century)
end

-- Return how many units of a rate are replenished in this time.
function Limits.replenished(size, time) return math.max(0, time) * size[STARTS] / size[PERIOD] end

function Limits.burst(size) return size[BURST] end

-- Return a rate's last start. One far in the future means that the clock was set back, and is ignored.
function Limits.last_start(size, status, at)
  if not status.started then return nil end
  local minute = 60000000
  if status.started - at > math.max(size[INTERVAL], minute) then return nil end
  return status.started
end

-- Return how many units of a rate have not been replenished at this time.
function Limits.units_in_use(size, status, at)
  local started, used = Limits.last_start(size, status, at), status.used or 1
  if not started or at >= started + Limits.span(size, used) then return 0 end
  return math.max(0, used - Limits.replenished(size, at - started))
end

-- Return when a partition of this size has capacity for a job of this cost: now if it has some, nil if a running job must end
-- first.
function Limits.available_at(size, status, running, cost)
  if not size then return now end
  local available = math.max(now, status.closed or now)
  if size[CONCURRENCY] then return running < size[CONCURRENCY] and available or nil end
  if not Limits.last_start(size, status, available) then return available end
  local needed = math.min(math.max(cost or 1, status.wanted or 0), size[BURST])
  local spare = size[BURST] - needed
  local to_replenish = math.max(0, (status.used or 1) - spare)
  return math.max(available, status.started + Limits.span(size, to_replenish))
end

-- Store a partition's next recheck time if it holds jobs, and the time at which it has capacity if that is in the future.
function Limits.schedule_recheck(partition, recheck_at, available)
  local name, key = Partitions.split(partition)
  if recheck_at then call('ZADD', rechecks_key(name), 'XX', recheck_at, key) end
  if available and available > now then
    call('ZADD', available_key(name), available, key)
  else
    call('ZREM', available_key(name), key)
  end
end

-- Return the stored overrides as a flat list of names and sizes if they differ from the given ones; else nil.
function Limits.changed_overrides(overrides)
  local present, total = call('HGETALL', LIMITS), 0
  for _ in pairs(overrides) do total = total + 1 end
  local same = #present == 2 * total
  for at = 1, #present, 2 do same = same and overrides[present[at]] == present[at + 1] end
  if same then return nil end
  return present
end

local WORKER_TASKS = 5

-- Return the set of tasks that a worker knows.
function Limits.tasks_of(worker)
  local tasks = {}
  for _, task in ipairs(cmsgpack.unpack(call('HGET', WORKERS, worker))[WORKER_TASKS]) do tasks[task] = true end
  return tasks
end

function Limits.holds_any(partition, tasks)
  for _, field in ipairs(call('HKEYS', partition_key(partition))) do
    local task = field:match('%z(.*)$')
    if task and tasks[task] then return true end
  end
end

-- Return the first `total` partitions due for a recheck, among those whose limit or whose held jobs' tasks the worker knows.
function Limits.due_partitions(names, worker, total)
  local found, known_names, tasks = {}, {}, nil
  local function collect(name, capacity, wanted)
    local due = call('ZRANGEBYSCORE', rechecks_key(name), '-inf', now, 'WITHSCORES', 'LIMIT', 0, capacity)
    for at = 1, #due, 2 do
      local partition = name .. '\0' .. due[at]
      if not wanted or wanted(partition) then found[#found + 1] = {at = tonumber(due[at + 1]), partition = partition} end
    end
  end
  for _, name in ipairs(names) do
    known_names[name] = true
    collect(name, total)
  end
  for _, name in ipairs(call('SMEMBERS', HOLDING_LIMITS)) do
    if not known_names[name] then
      tasks = tasks or Limits.tasks_of(worker)
      collect(name, MAX_UNKNOWN_PARTITIONS, function(partition) return Limits.holds_any(partition, tasks) end)
    end
  end
  table.sort(found, function(one, other)
    if one.at ~= other.at then return one.at < other.at end
    return one.partition < other.partition
  end)
  local partitions = {}
  for at = 1, math.min(total, #found) do partitions[at] = found[at].partition end
  return partitions
end

-- Return the time until a partition of these limits gains capacity by time alone; nil if none will.
function Limits.until_available(names)
  local first
  for _, name in ipairs(names) do
    local found = call('ZRANGEBYSCORE', available_key(name), string.format('(%.0f', now), '+inf', 'WITHSCORES', 'LIMIT', 0, 1)
    local available = found[2] and tonumber(found[2])
    if available then first = math.min(first or available, available) end
  end
  return first and first - now
end

-- How far ahead a claim reserves start times, and how long before the next free one a rate's held jobs are claimed.
local HORIZON, LEAD = 100000, 50000

-- Return how many held jobs could start by `last`. With costs this is an estimate, and at least one if any job could.
function Limits.starts_until(size, status, last)
  local first = Limits.available_at(size, {started = status.started, used = status.used, closed = status.closed})
  if first > last then return 0 end
  if size[BURST] == 1 and not size[HAS_COSTS] then return math.floor((last - first) / size[INTERVAL]) + 1 end
  local units = size[BURST] - Limits.units_in_use(size, status, first) + (last - first) * size[STARTS] / size[PERIOD]
  return math.max(1, math.floor(units / math.max(status.wanted or 1, 1)))
end

-- Give each of these rate partitions the `cost` and the `next_start` of a job with these costs.
function Limits.expect_job(rates, costs)
  for _, status in ipairs(rates) do
    status.cost = costs and costs[status.name] or 1
    status.next_start = Limits.available_at(status.size, status, 0, status.cost)
  end
end

-- Return the start time of the job that these rate partitions expect, or else nil and the partition that makes it wait. Waiting
-- for a slower rate would waste the fastest one's start times.
function Limits.common_start(rates)
  local fastest = rates[1]
  for _, status in ipairs(rates) do
    if Limits.span(status.size, status.cost) < Limits.span(fastest.size, fastest.cost) then fastest = status end
  end
  for _, status in ipairs(rates) do
    if status.next_start > fastest.next_start then return nil, status end
  end
  return fastest.next_start
end

-- Start the job that these rate partitions expect.
function Limits.take_start(rates, start)
  for _, status in ipairs(rates) do
    status.used = Limits.units_in_use(status.size, status, start) + status.cost
    status.started = start
    status.wanted = nil
    status.taken = true
  end
end

-- Store a rate's last start. It is kept for an hour after its units are replenished, in case the rate is lowered.
function Limits.record_start(partition, status)
  local keep = now + Limits.span(status.size, math.max(1, status.used)) + 3600000000
  Partitions.retain(partition, keep, 'started', status.started, 'keep', keep)
  Partitions.set_or_delete(partition, 'used', status.used ~= 1 and status.used)
  if status.size[HAS_COSTS] then Partitions.set_or_delete(partition, 'wanted', nil) end
end
