-- flags: read-only
-- Return the [name, key] of each partition that holds jobs: [now, limit]. With `limit`, a limit that has many returns only that
-- many of those that are rechecked last, followed by that many of those that are rechecked next.

local limit = input[2]
local found = {}

local function collect(name, first, last)
  for _, key in ipairs(call('ZRANGE', rechecks_key(name), first, last)) do found[#found + 1] = record(name, key) end
end

for _, name in ipairs(call('SMEMBERS', HOLDING_LIMITS)) do
  if limit and call('ZCARD', rechecks_key(name)) > 2 * limit then
    collect(name, -limit, -1)
    collect(name, 0, limit - 1)
  else
    collect(name, 0, -1)
  end
end
return done(list(found))
