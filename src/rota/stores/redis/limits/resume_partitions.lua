-- flags: none
-- End the pause and the cooldown of partitions: [now, partitions]. A partition is [name, key]. Returns whether any had one.

local partitions = input[2]
local was_closed = false
for _, permit in ipairs(partitions) do
  local partition = Partitions.name(permit)
  local status = Partitions.read(partition)
  if status.closed and status.closed > now then
    was_closed = true
    call('HDEL', partition_key(partition), 'closed')
    call('ZREM', PARTITION_COOLDOWNS, partition)
    call('ZREM', available_key(status.name), status.key)
    if status.paused_until and status.paused_until > now then
      call('HSET', partition_key(partition), 'paused_until', now)
      Partitions.record_pause(partition, now, now)
    end
    Partitions.request_recheck(partition)
  end
end
return done(pack(was_closed))
