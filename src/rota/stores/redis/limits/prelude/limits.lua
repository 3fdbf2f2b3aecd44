-- Partition queries for claims under limits. Times are in microseconds.
--
-- A `status` is a partition's state from `Partitions.read`, to which a script may add fields such as `size`.
--
-- A rate is a bucket of `burst` units that refills evenly, and each start uses the job's cost in units. `status.used` is the
-- number of units that were in use right after the last start, and nil stands for one unit. `status.wanted` is the cost of a
-- job that the rate holds. Cheaper jobs wait as long as that job, so that they cannot keep it waiting forever.

local RESERVED_PERMITS = 100 -- see rules/limits/admission.py

local MAX_UNKNOWN_PARTITIONS = 1000 -- partitions examined for each limit that the worker does not declare

local Limits = {}

-- Return how many of a concurrency limit's `capacity` permits prefetched jobs may use. The other permits are kept for jobs that
-- start at once: RESERVED_PERMITS, or half of the permits if that is fewer.
function Limits.prefetch_capacity(capacity) return math.max(math.floor(capacity / 2), capacity - RESERVED_PERMITS) end

-- A size is [concurrency], or for a rate [nil, interval, starts, period, burst, has costs, has margin]. A rate allows `starts`
-- units per `period`, and `interval` is the time per unit. The period includes the margin; see `rota.rules.limits.sizes.Rate`.
local CONCURRENCY, INTERVAL, STARTS, PERIOD, BURST, HAS_COSTS, HAS_MARGIN = 1, 2, 3, 4, 5, 6, 7

local MARGIN_DIVISOR, MAX_MARGIN = 40, 250000 -- see rules/limits/sizes.py

local UNIT_LENGTHS = {s = 1000000, m = 60000000, h = 3600000000, d = 86400000000}

-- Return the size that applies to a partition, as `rota.rules.limits.admission.size_of` does; nil if `sizes` lacks the limit.
-- Also sets `status.key_size` to the text of the key's own size, and `status.key_burst` to its own burst, if the key has them.
function Limits.size_of(status, sizes)
  local size = sizes[status.name]
  if size then status.key_size, status.key_burst = Partitions.key_size(status.name, status.key) end
  if not status.key_size then return size end
  -- The text of a rate looks like "10/s" or "10/5m". The text of a concurrency is a plain number.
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
  return {nil, math.ceil(period / tonumber(starts)), tonumber(starts), period, status.key_burst or size[BURST], size[HAS_COSTS]}
end

-- Return [name, key, size, burst] for each of these partitions whose key has a size of its own.
function Limits.key_sizes(partitions)
  local found = {}
  for _, status in pairs(partitions) do
    if status.key_size then found[#found + 1] = {status.name, status.key, status.key_size, status.key_burst} end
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

-- Return a rate's last start, or nil. A start that is far later than the time `at` means that the clock was set back, and is
-- ignored.
function Limits.last_start(size, status, at)
  if not status.started then return nil end
  local minute = 60000000
  if status.started - at > math.max(size[INTERVAL], minute) then return nil end
  return status.started
end

-- Return the time in which a rate with a burst or costs replenishes one unit, and nil for any other rate.
function Limits.unit_span(size)
  if size[BURST] > 1 or size[HAS_COSTS] then return size[PERIOD] / size[STARTS] end
end

-- Return how long after the last start the units beyond the burst stop counting, or nil unless the rate was lowered. See
-- `_debt_span` in rules/limits/admission.py.
function Limits.debt_span(size, status)
  if not status.unit_span or status.unit_span >= size[PERIOD] / size[STARTS] then return nil end
  return math.ceil((status.used or 1) * status.unit_span)
end

-- Return how many units of a rate have not been replenished at this time.
function Limits.units_in_use(size, status, at)
  local started, used = Limits.last_start(size, status, at), status.used or 1
  if not started then return 0 end
  local debt_span = Limits.debt_span(size, status)
  if debt_span and at >= started + debt_span then used = math.min(used, size[BURST]) end
  if at >= started + Limits.span(size, used) then return 0 end
  return math.max(0, used - Limits.replenished(size, at - started))
end

-- Return when a partition of this size has capacity for a job of this cost: `now` if it has capacity already, and nil if a
-- running job must end first. Only a concurrency limit needs `running`. A nil size stands for a limit that the worker does not
-- know, and such a partition always has capacity.
function Limits.available_at(size, status, running, cost)
  if not size then return now end
  local available = math.max(now, status.closed or now)
  if size[CONCURRENCY] then return running < size[CONCURRENCY] and available or nil end
  if not Limits.last_start(size, status, available) then return available end
  -- A job needs as many free units as it costs, or `status.wanted` units if that is more. It never needs more than a full
  -- bucket. The job may start once at most `spare` units are in use.
  local needed = math.max(cost or 1, status.wanted or 0)
  local spare = size[BURST] - math.min(needed, size[BURST])
  local wait = Limits.span(size, math.max(0, (status.used or 1) - spare))
  local debt_span = Limits.debt_span(size, status)
  -- A lowered rate still spaces the starts.
  if debt_span then wait = math.min(wait, math.max(debt_span, Limits.span(size, needed))) end
  return math.max(available, status.started + wait)
end

-- Return the next recheck of a partition whose pause outlasts the usual interval, or else nil. Such a partition needs neither
-- rechecks nor an entry in `available_key` until its pause is about to end.
function Limits.dormant_until(status)
  local at = (status.paused_until or 0) - RECHECK_INTERVAL
  if at > now then return at end
end

-- Store a partition's next recheck time, and the time at which it has capacity if that is in the future. Only a partition that
-- holds jobs has a recheck entry, so 'XX' updates an entry without creating one.
function Limits.schedule_recheck(partition, recheck_at, available)
  local name, key = Partitions.split(partition)
  if recheck_at then call('ZADD', rechecks_key(name), 'XX', recheck_at, key) end
  if available and available > now then
    call('ZADD', available_key(name), available, key)
  else
    call('ZREM', available_key(name), key)
  end
end

-- Return the overrides of whole limits, each as [name, '', size, burst].
function Limits.overrides()
  local stored, overrides = call('HGETALL', LIMITS), {}
  for at = 1, #stored, 2 do
    local name, size = stored[at], stored[at + 1]
    overrides[#overrides + 1] = {name, '', size, Partitions.burst(name, '', size)}
  end
  return overrides
end

-- Compare the caller's overrides, [size, burst] by limit name, with the stored overrides. Returns nil if they are the same, and
-- otherwise `Limits.overrides`.
function Limits.changed_overrides(overrides)
  local present, total = Limits.overrides(), 0
  for _ in pairs(overrides) do total = total + 1 end
  local same = #present == total
  for _, override in ipairs(present) do
    local name, _, size, burst = unpack(override, 1, 4)
    local known_size, known_burst = unpack(overrides[name] or {}, 1, 2)
    same = same and known_size == size and known_burst == burst
  end
  if same then return nil end
  return present
end

-- The position of the task names in a worker's record.
local WORKER_TASKS = 5

-- Return the set of tasks that a worker knows.
function Limits.tasks_of(worker)
  local tasks = {}
  for _, task in ipairs(cmsgpack.unpack(call('HGET', WORKERS, worker))[WORKER_TASKS]) do tasks[task] = true end
  return tasks
end

-- Return whether a partition holds a job of one of these tasks. The held counts are in fields named queue, NUL (`%z`) and task.
function Limits.holds_any(partition, tasks)
  for _, field in ipairs(call('HKEYS', partition_key(partition))) do
    local task = field:match('%z(.*)$')
    if task and tasks[task] then return true end
  end
end

-- Return the first `total` partitions that are due for a recheck, earliest first. These are the partitions of the limits in
-- `names`, which the worker declares, and the partitions of other limits that hold jobs of the worker's tasks.
function Limits.due_partitions(names, worker, total)
  local found, known_names, tasks = {}, {}, nil
  -- Read up to `capacity` due partitions of one limit, and add them to `found`, each with its recheck time as `at`. `wanted` is
  -- an optional function that selects the partitions to add.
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

-- HORIZON is how far ahead a claim reserves start times. LEAD is how long before a rate's next free start time its held jobs
-- are claimed. A start time within LAST_CALL is too near for a job that is still held.
local HORIZON, LEAD, LAST_CALL = 100000, 50000, 25000

-- Return LEAD or LAST_CALL for a claim that reserves start times `horizon` ahead.
function Limits.scaled(span, horizon) return math.floor(horizon * span / HORIZON) end

-- Return how many held jobs could start by the time `last`. With costs this is an estimate, which is at least one if any job
-- could start.
function Limits.starts_until(size, status, last)
  -- The copy of `status` leaves out `wanted`, so `first` is the first start of a job that costs one unit.
  local unreserved = {started = status.started, used = status.used, closed = status.closed, unit_span = status.unit_span}
  local first = Limits.available_at(size, unreserved)
  if first > last then return 0 end
  if size[BURST] == 1 and not size[HAS_COSTS] then return math.floor((last - first) / size[INTERVAL]) + 1 end
  local units = size[BURST] - Limits.units_in_use(size, status, first) + (last - first) * size[STARTS] / size[PERIOD]
  return math.max(1, math.floor(units / math.max(status.wanted or 1, 1)))
end

-- Prepare these rate partitions for the next job, which has these `costs` by limit name. Sets each partition's `cost` to the
-- job's cost there, and its `next_start` to the earliest time at which it lets the job start.
function Limits.expect_job(rates, costs)
  for _, status in ipairs(rates) do
    status.cost = costs and costs[status.name] or 1
    status.next_start = Limits.available_at(status.size, status, 0, status.cost)
  end
end

-- Return the start time of the job that `Limits.expect_job` prepared these rates for. That time is the next start of the
-- fastest rate. If another rate would delay the job, return nil and that rate's partition, because waiting would waste the
-- start times of the fastest rate.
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

-- Charge these rate partitions for the job from `Limits.expect_job`, which starts at `start`. Nothing is written: `taken` marks
-- the partitions that the caller must pass to `Limits.record_start`.
function Limits.take_start(rates, start)
  for _, status in ipairs(rates) do
    status.used = Limits.units_in_use(status.size, status, start) + status.cost
    status.started = start
    status.unit_span = Limits.unit_span(status.size)
    status.wanted = nil
    status.taken = true
  end
end

-- Store a rate's last start. It is kept for an hour after its units are replenished, in case the rate is lowered.
function Limits.record_start(partition, status)
  local keep = now + Limits.span(status.size, math.max(1, status.used)) + 3600000000
  Partitions.retain(partition, keep, 'started', status.started, 'keep', keep)
  -- A missing `used` stands for one unit.
  Partitions.set_or_delete(partition, 'used', status.used ~= 1 and status.used)
  if status.unit_span then Partitions.set_unit_span(partition, status.unit_span, status.started) end
  if status.size[HAS_COSTS] then Partitions.set_or_delete(partition, 'wanted', nil) end
end
