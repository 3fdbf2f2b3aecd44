-- flags: none
-- Recompute the held counts of partitions: [now, partitions], each [partition, names] with the names of the waitlists that may
-- contain its jobs. Partitions that hold jobs are scheduled for a recheck.

for _, each in ipairs(input[2]) do
  local partition, names = each[1], each[2]
  local key, limit_name, limit_key = partition_key(partition), Partitions.split(partition)
  local held, sum = {}, 0
  for _, name in ipairs(names) do
    local total = waitlist_length('held', name)
    if total > 0 then held[name:sub(1, -#partition - 2)] = total end
    sum = sum + total
  end
  for _, field in ipairs(call('HKEYS', key)) do
    if (field == 'held' and sum == 0) or (field:find('\0', 1, true) and not held[field]) then call('HDEL', key, field) end
  end
  for field, total in pairs(held) do call('HSET', key, field, total) end
  if sum > 0 then
    call('HSET', key, 'held', sum)
    call('ZADD', PARTITIONS, 0, partition)
    call('ZADD', rechecks_key(limit_name), now, limit_key)
    call('SADD', HOLDING_LIMITS, limit_name)
    notify()
  else
    Partitions.stop_rechecks(partition)
    if call('EXISTS', key) == 0 then Partitions.delete(partition) end
  end
end
return done(pack(nil))
