-- flags: none
-- Pause partitions: [now, partitions, ends_at, by]. A partition is [name, key]. Their held jobs are rechecked.

local partitions, ends_at, by = unpack(input, 2, 4)
for _, permit in ipairs(partitions) do
  local partition = Partitions.name(permit)
  local status = Partitions.read(partition)
  local earlier_end = status.paused_until or 0
  local closed = ends_at
  -- A cooldown that outlasts the earlier pause, if any, still ends no sooner.
  if status.closed and status.closed > earlier_end then closed = math.max(closed, status.closed) end
  call('HSET', partition_key(partition), 'closed', closed, 'paused_until', ends_at, 'paused_by', by)
  if earlier_end <= now then call('HSET', partition_key(partition), 'paused_at', now) end
  call('ZADD', PARTITIONS, 0, partition)
  Partitions.record_pause(partition, ends_at, closed)
  Partitions.request_recheck(partition)
end
return done(pack(nil))
