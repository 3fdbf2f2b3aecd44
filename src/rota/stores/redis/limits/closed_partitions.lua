-- flags: read-only
-- Return the `limit` partitions whose cooldown ends next, and as many whose pause does, as their names: [now, limit].

local limit = input[2]
local found = {}
for _, index in ipairs({PARTITION_COOLDOWNS, PARTITION_PAUSES}) do
  local first = call('ZCOUNT', index, '-inf', now)
  for _, partition in ipairs(call('ZRANGE', index, first, first + limit - 1)) do found[#found + 1] = partition end
end
return done(pack(found))
