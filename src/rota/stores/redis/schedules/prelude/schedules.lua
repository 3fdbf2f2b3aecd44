-- One hash holds all declared schedules by task and name, each as a MessagePack map with the fields of `ScheduleRow`.
local SCHEDULES = base .. ':schedules'

local function schedule_field(schedule) return schedule.task .. '\0' .. schedule.name end

-- Overwrite the fields of a declared schedule if its cron, zone and next run still equal those of `expected`. `expected` is nil
-- if the schedule must not exist yet. Returns whether the schedule was written.
local function swap_schedule(expected, wanted)
  local found = call('HGET', SCHEDULES, schedule_field(wanted))
  local current = found and cmsgpack.unpack(found) or {}
  expected = expected or {}
  if current.cron ~= expected.cron or current.zone ~= expected.zone or current.next_at ~= expected.next_at then return false end
  -- `last_at` is the only field that may be nil. The loop below would not copy a nil, so clear the field first.
  current.last_at = nil
  for name, value in pairs(wanted) do current[name] = value end
  call('HSET', SCHEDULES, schedule_field(wanted), pack(current))
  return true
end

-- Delete the schedules that no worker has advanced before they expired.
local function prune_schedules()
  for _, packed in ipairs(call('HVALS', SCHEDULES)) do
    local schedule = cmsgpack.unpack(packed)
    if schedule.keep_until < now then call('HDEL', SCHEDULES, schedule_field(schedule)) end
  end
end

-- The keys of stored schedules, which all use the field of `schedule_field`:
-- - STORED is a hash. Each value is the schedule's revision, followed by its JSON.
-- - STORED_INDEX has all fields in lexicographic order.
-- - STORED_DUE has the fields of the schedules that are not paused, by their next run.
local STORED, STORED_INDEX, STORED_DUE = base .. ':stored_schedules', base .. ':schedule_index', base .. ':schedule_due'

local REVISION_LENGTH = 16

-- Return whether a stored schedule has this revision. A nil revision matches only a schedule that does not exist.
local function has_revision(field, revision)
  local found = call('HGET', STORED, field)
  if not found then return revision == nil end
  return found:sub(1, REVISION_LENGTH) == revision
end

-- Write a stored schedule, or delete it if `text` is nil.
local function put_stored(field, text, next_at)
  if text then
    call('HSET', STORED, field, text)
    call('ZADD', STORED_INDEX, 0, field)
  else
    call('HDEL', STORED, field)
    call('ZREM', STORED_INDEX, field)
  end
  if next_at then call('ZADD', STORED_DUE, next_at, field) else call('ZREM', STORED_DUE, field) end
end

-- Return the earliest run of a stored schedule after this time, if there is one.
local function next_stored_run(after)
  return tonumber(call('ZRANGEBYSCORE', STORED_DUE, string.format('(%.0f', after), '+inf', 'LIMIT', 0, 1, 'WITHSCORES')[2])
end
