-- Choosing waiting jobs in turn; see `turns.lua`.

local MAX_PASSED_TURNS = 1000

-- Return as many ids of a band as `oldest` has, one per key and round. `oldest` are its first jobs. `filter` skips tasks.
local function band_in_turn(band, oldest, filter, jobs)
  local key, wanted, chosen, taken = Turns.key(band), #oldest, {}, {}
  local budget = MAX_PASSED_TURNS + wanted -- how many stale entries may be removed
  local keyless, keyless_at = {}, 0
  for _, id in ipairs(oldest) do
    if not jobs[id][FAIR] then keyless[#keyless + 1] = id end
  end
  if #keyless == 0 and Turns.first(band, '-'):sub(1, -52) == call('ZRANGE', key, -1, -1)[1]:sub(1, -52) then
    return oldest -- one key has every turn
  end
  Skipping.forget_old(key, filter)
  -- Return the first member in this range whose job is not skipped. If it steps over any, the result may be beyond the range.
  local function first_member(from, to)
    local member = call('ZRANGEBYLEX', key, from, to, 'LIMIT', 0, 1)[1]
    if member and Skipping.skips(filter, member) then member = Skipping.pass(key, filter, member) end
    return member
  end
  -- Take the next job of a lane, which is one key's jobs, and return whether there was one.
  local function take(lane)
    while budget > 0 do
      local id
      if lane.fair == '' and keyless_at < #keyless then
        keyless_at = keyless_at + 1
        id = keyless[keyless_at]
      else
        local member = lane.head or first_member(lane.from, '(' .. lane.fair .. '\1')
        if not member or member:sub(1, -52) ~= lane.fair then return false end
        lane.head, lane.from, id = nil, '(' .. member, member:sub(-32)
        local job = jobs[id] or load(id)
        jobs[id] = job
        local waits = job and (job[STATE] == 'queued' or job[STATE] == 'held') and Turns.band(job) == band
        if not (waits and Turns.member(job[FAIR], job[DUE], id) == member) then
          call('ZREM', key, member)
          left_bands[band], id = true, nil
        end
      end
      if id and not taken[id] then
        chosen[#chosen + 1], taken[id] = id, true
        return true
      end
      if not id then budget = budget - 1 end
    end
  end
  local lanes, seen = {}, {}
  local last = call('GET', last_turn_key(band))
  local first = not last and jobs[oldest[1]][FAIR]
  local bound = last and '[' .. last .. '\1' or first and '[' .. first .. '\0'
  while #chosen < wanted and budget > 0 do
    local head = bound and first_member(bound, '+')
    local fair = head and head:sub(1, -52) or ''
    if seen[fair] then break end
    local lane = {fair = fair, head = head, from = '[\0'}
    seen[fair], bound = true, '[' .. fair .. '\1'
    if take(lane) then lanes[#lanes + 1] = lane end
  end
  while #lanes > 0 and #chosen < wanted do
    local rest = {}
    for _, lane in ipairs(lanes) do
      if #chosen < wanted and take(lane) then rest[#rest + 1] = lane end
    end
    lanes = rest
  end
  for _, id in ipairs(oldest) do
    if #chosen < wanted and not taken[id] then chosen[#chosen + 1] = id end
  end
  return chosen
end

-- Replace each of the first waiting jobs by the next job of its band. Returns nil if a job key was deleted. `skip` lists the
-- tasks to leave out by queue. Also returns the jobs that it has loaded, by id. The order is wrong if `Skipping.unfinished`.
local function in_turn(ids, skip)
  fetch(ids)
  local bands, oldest, chosen, taken, ordered, jobs = {}, {}, {}, {}, {}, {}
  for number, id in ipairs(ids) do
    local job = load(id)
    if not job or (job[STATE] ~= 'queued' and job[STATE] ~= 'held') then return nil end
    bands[number], jobs[id] = Turns.band(job), job
    table.insert(members_of(oldest, bands[number]), id)
  end
  for band, own in pairs(oldest) do
    local filter = Skipping.filter(skip and skip[jobs[own[1]][QUEUE]] or {})
    chosen[band] = call('EXISTS', Turns.key(band)) == 1 and band_in_turn(band, own, filter, jobs) or own
  end
  for number, band in ipairs(bands) do
    taken[band] = (taken[band] or 0) + 1
    ordered[number] = chosen[band][taken[band]]
  end
  return ordered, jobs
end
