-- flags: none
-- Recompute the held counts of partitions: [now, partitions]. Each entry is [partition, names], where `names` are the waitlists
-- that may contain the partition's jobs. Partitions that hold jobs are scheduled for a recheck.

local partitions = input[2]
for _, each in ipairs(partitions) do
  local partition, names = each[1], each[2]
  local key = partition_key(partition)
  local limit_name, limit_key = Partitions.split(partition)
  local held, sum = {}, 0
  for _, name in ipairs(names) do
    local total = waitlist_length('held', name)
    -- A waitlist's name is queue, task and partition, joined by NUL. The queue and task are the field of its held count.
    local queue_and_task = name:sub(1, -#partition - 2)
    if total > 0 then held[queue_and_task] = total end
    sum = sum + total
  end
  for _, field in ipairs(call('HKEYS', key)) do
    local is_stale_total = field == 'held' and sum == 0
    local is_stale_task = field:find('\0', 1, true) and not held[field]
    if is_stale_total or is_stale_task then call('HDEL', key, field) end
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
