-- See whether something of the store is missing, as far as a glance shows it, and who is to put it right:
-- [now, mender]. Answers whether this mender is; nil where another one is, that was seen lately.

local mender = input[2]
local STATES = {'scheduled', 'queued', 'held', 'running', 'succeeded', 'failed', 'cancelled'}
local FEW = 500 -- names of lines, rooms and running jobs up to which these are counted
local SAMPLE = 100 -- jobs of which it is seen whether they are there, and are found
local ABSENT, DAY = 180000000, 86400000000 -- how long a mender may not be seen, and how long what was mended is told

-- Whether the numbers that are kept are those of what finds jobs.
local function are_counted()
  if call('EXISTS', COUNTS) == 0 and call('EXISTS', ALL) == 1 then return false end
  if call('HLEN', COUNTS) > 2 * FEW or call('SCARD', base .. ':queued') + call('SCARD', base .. ':held') > FEW then return true end
  local numbers, sums, total = call('HGETALL', COUNTS), {}, 0
  for at = 1, #numbers, 2 do
    local state, many = numbers[at]:match('(%Z*)$'), tonumber(numbers[at + 1])
    sums[state], total = (sums[state] or 0) + many, total + many
  end
  for _, state in ipairs(STATES) do
    if (sums[state] or 0) ~= many_in(state) then return false end
  end
  return total == call('ZCARD', ALL)
end

local function are_there()
  local many = call('ZCARD', ALL)
  if many == 0 then return true end
  local from = now % math.max(1, many - SAMPLE + 1)
  local ids = call('ZRANGE', ALL, string.format('%.0f', from), string.format('%.0f', from + SAMPLE - 1))
  fetch(ids)
  for _, id in ipairs(ids) do
    local job = load(id)
    if not (job and is_at_home(id, job) and is_keyed(id, job)) then return false end
  end
  return true
end

local function have_leases()
  local workers = call('HKEYS', WORKERS)
  if #workers > FEW then return true end
  for _, worker in ipairs(workers) do
    if not call('ZSCORE', LEASES, worker) then return false end
  end
  return true
end

-- Whether the rooms of limits know who is in them.
local function are_rooms_right()
  if call('ZCARD', ROOMS) > FEW or call('SCARD', base .. ':held') > FEW or many_in('running') > FEW then return true end
  local taken, held, others = places_taken(), 0, false
  for _, room in ipairs(call('ZRANGE', ROOMS, 0, -1)) do
    local is = look_into(room)
    if is.running ~= (taken[room] or 0) then return false end
    if is.held > 0 and not (is.look and call('SISMEMBER', HOLDING, is.name) == 1) then return false end
    taken[room], held = nil, held + is.held
  end
  for _ in pairs(taken) do others = true end
  return not others and held == many_in('held')
end

local since, seen_by, seen, mended = unpack(call('HMGET', DAMAGE, 'since', 'mender', 'seen', 'mended'))
if not since then
  if mended and now - mended > DAY then call('DEL', DAMAGE) end
  if are_counted() and are_there() and have_leases() and are_rooms_right() then return done(pack(false)) end
  damaged()
end
if seen_by and seen_by ~= mender and math.abs(now - seen) < ABSENT then return done(pack(nil)) end
call('HSET', DAMAGE, 'mender', mender, 'seen', now)
return done(pack(true))
