-- flags: read-only
-- Return the ids of a worker's running jobs that hold a permit of a partition: [now, worker, name, key].

local worker, name, key = unpack(input, 2, 4)
local ids, found = call('HKEYS', running_key(worker)), {}
fetch(ids)
for _, id in ipairs(ids) do
  local job = load(id)
  for _, permit in ipairs(job and job[PERMITS] or {}) do
    if permit[1] == name and permit[2] == key then found[#found + 1] = id end
  end
end
return done(pack(found))
