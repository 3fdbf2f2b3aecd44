-- flags: read-only
-- Return two lists: the queues that have queued jobs, and the queues that have held jobs: [now]. For the second list, only the
-- MAX_PARTITIONS partitions of each limit that are rechecked next are examined.

local MAX_PARTITIONS = 300

local held, seen = {}, {}
for _, name in ipairs(call('SMEMBERS', HOLDING_LIMITS)) do
  for _, key in ipairs(call('ZRANGE', rechecks_key(name), 0, MAX_PARTITIONS - 1)) do
    for _, field in ipairs(call('HKEYS', partition_key(Partitions.name({name, key})))) do
      -- A field that contains NUL counts the held jobs of a queue and task. In a Lua pattern, %z matches NUL.
      local queue = field:match('^([^%z]*)%z')
      if queue and not seen[queue] then
        held[#held + 1] = queue
        seen[queue] = true
      end
    end
  end
end
return done(array(2) .. pack(call('SMEMBERS', base .. ':queued')) .. pack(held))
