-- flags: read-only
-- Return up to `limit` ids from the held waitlists with these names: [now, names, limit].

local names, limit = unpack(input, 2, 3)
local ids = {}
for _, name in ipairs(names) do
  for _, priority in ipairs(priorities_of('held', name)) do
    for _, id in ipairs(call('ZRANGE', base .. ':held:' .. priority .. ':' .. name, 0, limit - #ids - 1)) do ids[#ids + 1] = id end
    if #ids == limit then return done(pack(ids)) end
  end
end
return done(pack(ids))
