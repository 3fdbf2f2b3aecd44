-- flags: none
-- Delete up to `limit` expired, unused partitions: [now, limit]. Returns how many were examined. To save calls, the script also
-- prunes schedules and the spans of `skipping.lua`.

local RETRY_AFTER = 3600000000 -- a partition that is still in use is examined again after this long

local limit = input[2]
local partitions = call('ZRANGEBYSCORE', PARTITION_EXPIRY, '-inf', exclusive_bound(now), 'LIMIT', 0, limit)
for _, partition in ipairs(partitions) do
  if call('HEXISTS', partition_key(partition), 'running') == 1 or call('HEXISTS', partition_key(partition), 'held') == 1 then
    call('ZADD', PARTITION_EXPIRY, now + RETRY_AFTER, partition)
  else
    Partitions.delete(partition)
    call('ZREM', PARTITION_PAUSES, partition)
  end
end
for _, partition in ipairs(call('ZRANGEBYSCORE', PARTITION_COOLDOWNS, '-inf', now, 'LIMIT', 0, limit)) do
  call('ZREM', PARTITION_COOLDOWNS, partition)
end
for _, name in ipairs(call('SMEMBERS', HOLDING_LIMITS)) do
  if Partitions.clock_was_set_back(name) then Partitions.recheck_limit(name) end
end
prune_schedules()
Skipping.prune(limit)
return done(pack(#partitions))
