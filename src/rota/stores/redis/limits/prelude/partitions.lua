-- Limit partitions. A partition's *key* is the value by which its limit divides jobs, and not a Redis key. In this file, `name`
-- is a limit's name, and `partition` is the string of that name, NUL and the key. A partition's hash has these fields:
--
-- - `running` and `held`: the numbers of jobs. A count of zero is deleted.
-- - A queue, NUL and a task: the number of held jobs of that queue and task.
-- - `started` and `keep`: the time of the last start, and until when that time must be kept.
-- - `closed`: the end of a cooldown or a pause.
-- - `paused_at`, `paused_until` and `paused_by`: the last pause, which may have ended. Only `closed` holds jobs.
-- - `used` and `wanted`: a rate's units in use right after the last start, and the cost of a job that the rate holds; see
--   `rota.rules.limits.admission.Usage`.
-- - `unit_span` and `unit_span_for`: the time in which the rate replenished one unit, and the start at which it did. A start
--   without a burst or costs leaves them as they are.
--
-- To *recheck* a partition is to requeue the held jobs for which it has capacity. Each limit has two sorted sets, whose members
-- are the keys of its partitions. `rechecks_key` has the partitions that hold jobs, by the time of their next recheck.
-- `available_key` has the partitions that only wait for time to pass, by the time at which they have capacity. HOLDING_LIMITS
-- names the limits that hold jobs.

local Partitions = {}

local partition_deltas = {} -- buffered count changes by partition and field
local to_recheck = {} -- partitions that may have capacity

-- A partition with held jobs is rechecked at least this often, unless it is paused.
local RECHECK_INTERVAL = 60000000

local MAX_FAR_RECHECKS = 100 -- the most rechecks of one limit that `Partitions.clock_was_set_back` examines

-- The partitions that have had a pause, by the end of their last one. A member may outlive its partition until pruning.
local PARTITION_PAUSES = base .. ':room_pauses'

-- The partitions that have had a cooldown, by its end. Only listings read it. A member may remain until pruning.
local PARTITION_COOLDOWNS = base .. ':room_cooldowns'

-- Return the string that identifies the partition of a permit. A permit is [limit name, key].
function Partitions.name(permit) return permit[1] .. '\0' .. permit[2] end

-- Return a partition's limit name and key.
function Partitions.split(partition)
  local at = partition:find('\0', 1, true)
  return partition:sub(1, at - 1), partition:sub(at + 1)
end

function Partitions.count(partition, field, by)
  local fields = members_of(partition_deltas, partition)
  fields[field] = (fields[field] or 0) + by
end

-- Have the next claim recheck a partition, if it holds jobs.
function Partitions.request_recheck(partition) to_recheck[partition] = true end

function Partitions.count_held(partition, queue, task, by)
  Partitions.count(partition, 'held', by)
  Partitions.count(partition, queue .. '\0' .. task, by)
end

-- Count `total` more running jobs in the partition of each permit.
function Partitions.acquire(permits, total)
  for _, permit in ipairs(permits) do Partitions.count(Partitions.name(permit), 'running', total) end
end

-- Count `total` fewer running jobs in the partition of each permit, and request a recheck of the partition.
function Partitions.release(permits, total)
  for _, permit in ipairs(permits) do
    Partitions.count(Partitions.name(permit), 'running', -total)
    Partitions.request_recheck(Partitions.name(permit))
  end
end

-- Delete a partition and its index entries.
function Partitions.delete(partition)
  local name, key = Partitions.split(partition)
  call('DEL', partition_key(partition))
  call('ZREM', PARTITIONS, partition)
  call('ZREM', PARTITION_EXPIRY, partition)
  call('ZREM', available_key(name), key)
end

function Partitions.start_rechecks(partition)
  local name, key = Partitions.split(partition)
  call('ZADD', rechecks_key(name), 'NX', now, key)
  call('SADD', HOLDING_LIMITS, name)
end

function Partitions.stop_rechecks(partition)
  local name, key = Partitions.split(partition)
  call('ZREM', rechecks_key(name), key)
  if call('EXISTS', rechecks_key(name)) == 0 then call('SREM', HOLDING_LIMITS, name) end
end

-- Write the buffered counts and the requested rechecks. A partition that begins to hold jobs is scheduled for a recheck.
function Partitions.flush()
  for partition, fields in pairs(partition_deltas) do
    local key = partition_key(partition)
    local lost_field = false
    for field, by in pairs(fields) do
      local total = by ~= 0 and call('HINCRBY', key, field, by)
      if total and total <= 0 then
        call('HDEL', key, field)
        if total < 0 then mark_damaged() end
        if field == 'held' then Partitions.stop_rechecks(partition) end
        lost_field = true
      elseif total == by then -- the field is new
        call('ZADD', PARTITIONS, 0, partition)
        if field == 'held' then Partitions.start_rechecks(partition) end
      end
    end
    if lost_field and call('EXISTS', key) == 0 then Partitions.delete(partition) end
  end
  for partition in pairs(to_recheck) do
    local name, key = Partitions.split(partition)
    -- Make an existing recheck (XX) due now, unless it is due already (LT). With CH, the reply is 1 if its time changed.
    if call('ZADD', rechecks_key(name), 'XX', 'LT', 'CH', now, key) == 1 then notify() end
  end
  partition_deltas, to_recheck = {}, {}
end

-- Return the time from which a recheck is later than any claim would set, unless its partition is paused.
function Partitions.far_ahead() return string.format('%.0f', now + 2 * RECHECK_INTERVAL) end

-- Return whether a recheck of this limit is far ahead, and no pause explains that.
function Partitions.clock_was_set_back(name)
  local far = call('ZRANGEBYSCORE', rechecks_key(name), Partitions.far_ahead(), '+inf', 'WITHSCORES', 'LIMIT', 0, MAX_FAR_RECHECKS)
  for at = 1, #far, 2 do
    local paused_until = call('HGET', partition_key(Partitions.name({name, far[at]})), 'paused_until')
    if tonumber(far[at + 1]) > (tonumber(paused_until) or 0) then return true end
  end
  return false
end

-- Have claims recheck all those partitions of one limit that hold jobs. Those with a long pause are left out, because their
-- rechecks could requeue no job, and there may be very many.
function Partitions.recheck_limit(name)
  local key = rechecks_key(name)
  if call('EXISTS', key) == 0 then return end
  if call('ZCOUNT', key, Partitions.far_ahead(), '+inf') == 0 or Partitions.clock_was_set_back(name) then
    -- The weight 0 sets every recheck time to 0, so one command makes all partitions due.
    call('ZUNIONSTORE', key, 1, key, 'WEIGHTS', 0)
  else
    for _, member in ipairs(call('ZRANGEBYSCORE', key, '(0', '(' .. Partitions.far_ahead())) do call('ZADD', key, 0, member) end
  end
  notify()
end

-- Have claims recheck the partitions of every limit. This is needed when a worker joins or leaves, for example, because that
-- worker may be the only one that declares a different size.
function Partitions.recheck_all()
  for _, name in ipairs(call('SMEMBERS', HOLDING_LIMITS)) do Partitions.recheck_limit(name) end
end

-- Call this after the pause with this name has changed. If it is the pause of a task, all partitions are rechecked, because
-- their free permits now belong to other jobs. The name of a task's pause begins with the byte 31 and "task ".
function Partitions.recheck_after_pause(name)
  if name:find('^\31task ') then Partitions.recheck_all() end
end

-- Store the field and value pairs `...` in a partition's hash, and keep the partition at least until `keep`.
function Partitions.retain(partition, keep, ...)
  call('HSET', partition_key(partition), ...)
  call('ZADD', PARTITIONS, 0, partition)
  call('ZADD', PARTITION_EXPIRY, 'GT', keep, partition)
end

-- Index the end of a partition's pause, and keep the partition until `closed`, or for as long as its last start counts. This
-- may shorten the time for which an earlier pause has kept it.
function Partitions.record_pause(partition, ends_at, closed)
  local keep = tonumber(call('HGET', partition_key(partition), 'keep')) or 0
  call('ZADD', PARTITION_PAUSES, ends_at, partition)
  call('ZADD', PARTITION_EXPIRY, math.max(keep, closed), partition)
end

function Partitions.set_or_delete(partition, field, value)
  if value then call('HSET', partition_key(partition), field, value) else call('HDEL', partition_key(partition), field) end
end

function Partitions.set_unit_span(partition, unit_span, started)
  call('HSET', partition_key(partition), 'unit_span', unit_span, 'unit_span_for', started)
end

-- Return the `unit_span` of a partition's last start, or nil, given the texts of these three fields.
function Partitions.last_unit_span(started, unit_span, unit_span_for)
  if unit_span_for == started then return tonumber(unit_span) end
  return nil
end

-- The sizes that were set for single keys. A member is the partition, NUL and the size as text. All members have the score 0,
-- so they are sorted by limit name and key.
local KEY_SIZES = base .. ':key_sizes'

-- Whether KEY_SIZES exists; nil until this script has checked.
local has_key_sizes

-- The own bursts of overrides: [size as text, burst] by partition. The key of a whole limit is empty. A burst applies only to
-- the size that it was set with, because a store may still have a size that Rota 0.11 wrote without one.
local BURSTS = base .. ':bursts'

-- Return the own burst of an override that has this size, or nil.
function Partitions.burst(name, key, size)
  local record = call('HGET', BURSTS, Partitions.name({name, key}))
  if not record then return nil end
  local burst_for, burst = unpack(cmsgpack.unpack(record))
  if burst_for == size then return burst end
  return nil
end

function Partitions.set_burst(name, key, size, burst)
  if size and burst then
    call('HSET', BURSTS, Partitions.name({name, key}), cmsgpack.pack({size, burst}))
  else
    call('HDEL', BURSTS, Partitions.name({name, key}))
  end
end

-- Return the size of a partition's key as text, or nil, and its own burst. A key in double quotes that has no size is looked
-- up again without the quotes; see `rota.rules.limits.key_text.spellings`.
function Partitions.key_size(name, key)
  if key == '' then return nil end
  if has_key_sizes == nil then has_key_sizes = call('EXISTS', KEY_SIZES) == 1 end
  if not has_key_sizes then return nil end
  local unquoted = key:match('^"(.*)"$')
  for _, each in ipairs({key, unquoted}) do
    local prefix = name .. '\0' .. each
    -- This range has the members that begin with `prefix` and NUL.
    local found = call('ZRANGEBYLEX', KEY_SIZES, '[' .. prefix .. '\0', '(' .. prefix .. '\1')[1]
    if found then
      local size = found:sub(#prefix + 2)
      return size, Partitions.burst(name, each, size)
    end
  end
end

-- Return a partition's current state.
function Partitions.read(partition)
  local name, key = Partitions.split(partition)
  local found = call(
    'HMGET', partition_key(partition),
    'running', 'held', 'started', 'closed', 'used', 'wanted', 'paused_until', 'unit_span', 'unit_span_for'
  )
  local running, held, started, closed, used, wanted, paused_until, unit_span, unit_span_for = unpack(found, 1, 9)
  held = tonumber(held) or 0
  return {
    name = name, key = key, running = tonumber(running) or 0, held = held, started = tonumber(started),
    closed = tonumber(closed), used = tonumber(used), wanted = tonumber(wanted), paused_until = tonumber(paused_until),
    unit_span = Partitions.last_unit_span(started, unit_span, unit_span_for),
    recheck_at = held > 0 and tonumber(call('ZSCORE', rechecks_key(name), key)) or nil,
  }
end
