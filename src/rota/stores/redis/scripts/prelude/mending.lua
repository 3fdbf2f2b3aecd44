-- What is so of a store unless somebody deleted keys, or the server did where its memory had run out.

-- The key of what finds a job by its state.
local function home(job)
  local state = job[STATE]
  if state == 'queued' then
    return line(state, job[QUEUE], job[PRIORITY])
  elseif state == 'held' then
    return line(state, held_line(job), job[PRIORITY])
  elseif state == 'scheduled' then
    return SCHEDULED
  elseif state == 'running' then
    return running_key(job[WORKER])
  end
  return finished_key(state)
end

-- Whether that finds a job.
local function is_at_home(id, job)
  local key = home(job)
  return job[STATE] == 'running' and call('HEXISTS', key, id) == 1 or job[STATE] ~= 'running' and call('ZSCORE', key, id) ~= false
end

-- Whether a job is found by its key, if it has one, and holds it.
local function is_keyed(id, job)
  if not job[KEY] then return true end
  if not call('ZSCORE', KEYED, keyed(job[KEY], id)) then return false end
  return FINAL[job[STATE]] or call('HEXISTS', KEYS_HELD, job[TASK] .. '\0' .. job[KEY]) == 1
end

-- How many stand in the line of a name, of all priorities.
local function length_of(kind, name)
  local many = 0
  for _, priority in ipairs(call('ZRANGE', base .. ':' .. kind .. ':priorities:' .. name, 0, -1)) do
    many = many + call('ZCARD', base .. ':' .. kind .. ':' .. priority .. ':' .. name)
  end
  return many
end

-- How many jobs are found by their state.
local function many_in(state)
  if state == 'scheduled' then return call('ZCARD', SCHEDULED) end
  if FINAL[state] then return call('ZCARD', finished_key(state)) end
  local many = 0
  if state == 'running' then
    for _, worker in ipairs(running_workers()) do many = many + call('HLEN', running_key(worker)) end
  else
    for _, name in ipairs(call('SMEMBERS', base .. ':' .. state)) do many = many + length_of(state, name) end
  end
  return many
end

-- How many jobs the running ones say that there are in each room.
local function places_taken()
  local taken = {}
  for _, worker in ipairs(running_workers()) do
    for _, packed in ipairs(call('HVALS', running_key(worker))) do
      local plain, mark, zero = heading(packed), packed:byte(-9, -8)
      if not plain or (mark == 0xd3 and zero == 0) then -- as PLACED begins
        local job, _, _, _, _, _, _, places = cmsgpack.unpack(packed)
        for _, place in ipairs(places or job[PLACES] or {}) do
          local room = room_of(place)
          taken[room] = (taken[room] or 0) + 1
        end
      end
    end
  end
  return taken
end
