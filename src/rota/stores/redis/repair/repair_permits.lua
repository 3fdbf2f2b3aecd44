-- flags: none
-- Recompute the running counts of all partitions: [now].

local taken = permits_in_use()
for _, partition in ipairs(call('ZRANGE', PARTITIONS, 0, -1)) do
  local number = call('HGET', partition_key(partition), 'running')
  if number and not taken[partition] then
    call('HDEL', partition_key(partition), 'running')
    Partitions.request_recheck(partition)
    if call('EXISTS', partition_key(partition)) == 0 then Partitions.delete(partition) end
  end
end
for partition, total in pairs(taken) do
  call('HSET', partition_key(partition), 'running', total)
  call('ZADD', PARTITIONS, 0, partition)
  Partitions.request_recheck(partition)
end
return done(pack(nil))
