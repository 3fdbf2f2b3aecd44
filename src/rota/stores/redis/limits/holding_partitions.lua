-- flags: read-only
-- Return the [name, key] of each partition that holds jobs: [now].

local found = {}
for _, name in ipairs(call('SMEMBERS', HOLDING_LIMITS)) do
  for _, key in ipairs(call('ZRANGE', rechecks_key(name), 0, -1)) do found[#found + 1] = record(name, key) end
end
return done(list(found))
