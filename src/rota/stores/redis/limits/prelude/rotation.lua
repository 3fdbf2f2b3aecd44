-- Choosing waiting jobs in turn; see `turns.lua`.

local MAX_PASSED_TURNS = 1000

-- Return as many ids of a band as `oldest` has, one per key and round. `oldest` are its first jobs. `skipped` is a set of tasks.
local function band_in_turn(band, oldest, skipped, jobs)
  local key, wanted, chosen, taken = Turns.key(band), #oldest, {}, {}
  local budget = MAX_PASSED_TURNS + wanted -- how many entries may be passed over
  local keyless, keyless_at = {}, 0
  for _, id in ipairs(oldest) do
    if not jobs[id][FAIR] then keyless[#keyless + 1] = id end
  end
  if #keyless == 0 and Turns.first(band, '-'):sub(1, -52) == call('ZRANGE', key, -1, -1)[1]:sub(1, -52) then
    return oldest -- one key has every turn
  end
  -- Take the next job of a lane, which is one key's jobs, and return whether there was one.
  local function take(lane)
    while budget > 0 do
      local id
      if lane.fair == '' and keyless_at < #keyless then
        keyless_at = keyless_at + 1
        id = keyless[keyless_at]
      else
        local member = lane.head or call('ZRANGEBYLEX', key, lane.from, '(' .. lane.fair .. '\1', 'LIMIT', 0, 1)[1]
        if not member then return false end
        lane.head, lane.from, id = nil, '(' .. member, member:sub(-32)
        local job = jobs[id] or load(id)
        jobs[id] = job
        local waits = job and (job[STATE] == 'queued' or job[STATE] == 'held') and Turns.band(job) == band
        if not (waits and Turns.member(job[FAIR], job[DUE], id) == member) then
          call('ZREM', key, member)
          left_bands[band], id = true, nil
        elseif skipped[job[TASK]] then
          budget = budget - 1
          return false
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
    local head = bound and Turns.first(band, bound)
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
-- tasks to leave out by queue. Also returns the jobs that it has loaded, by id.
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
    local skipped = {}
    for _, task in ipairs(skip and skip[jobs[own[1]][QUEUE]] or {}) do skipped[task] = true end
    chosen[band] = call('EXISTS', Turns.key(band)) == 1 and band_in_turn(band, own, skipped, jobs) or own
  end
  for number, band in ipairs(bands) do
    taken[band] = (taken[band] or 0) + 1
    ordered[number] = chosen[band][taken[band]]
  end
  return ordered, jobs
end
