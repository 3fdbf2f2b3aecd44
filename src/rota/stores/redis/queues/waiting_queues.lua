-- flags: read-only
-- Return the queues that have queued jobs, and those with held jobs in each limit's partitions that are rechecked next: [now].

local MAX_PARTITIONS = 300

local held, seen = {}, {}
for _, name in ipairs(call('SMEMBERS', HOLDING_LIMITS)) do
  for _, key in ipairs(call('ZRANGE', rechecks_key(name), 0, MAX_PARTITIONS - 1)) do
    for _, field in ipairs(call('HKEYS', partition_key(Partitions.name({name, key})))) do
      local queue = field:match('^([^%z]*)%z')
      if queue and not seen[queue] then
        held[#held + 1] = queue
        seen[queue] = true
      end
    end
  end
end
return done(array(2) .. pack(call('SMEMBERS', base .. ':queued')) .. pack(held))
