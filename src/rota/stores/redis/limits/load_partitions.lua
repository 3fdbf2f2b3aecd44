-- flags: skips-transfer-lock
-- Import partition state from another store: [now, lock_id, partitions], each with the fields of `LimitState`. An
-- imported timestamp replaces the stored one only if it is later. Returns how many partitions changed, or nil if `lock_id` is
-- not the id of this store's transfer lock.

local lock_id, partitions = input[2], input[3]
if call('HGET', TRANSFER_LOCK, 'id') ~= lock_id then return done(pack(nil)) end

local changed = 0
for _, entry in ipairs(partitions) do
  local name, key, started, keep, closed, used, paused_at, paused_until, paused_by, unit_span = unpack(entry, 1, 10)
  local partition = Partitions.name({name, key})
  local imported = {started = started, keep = keep, closed = closed, paused_until = paused_until}
  local before = call('HMGET', partition_key(partition), 'started', 'keep', 'closed', 'paused_until')
  local updates = {} -- a flat list of fields and timestamps
  for at, field in ipairs({'started', 'keep', 'closed', 'paused_until'}) do
    local timestamp = imported[field]
    if timestamp and timestamp > (tonumber(before[at]) or -1) then
      updates[#updates + 1] = field
      updates[#updates + 1] = timestamp
    end
  end
  if #updates > 0 then
    Partitions.retain(partition, math.max(keep or 0, closed or 0), unpack(updates))
    local has_later_start = updates[1] == 'started'
    if has_later_start then Partitions.set_or_delete(partition, 'used', used) end
    if has_later_start and unit_span then Partitions.set_unit_span(partition, unit_span, started) end
    local has_later_pause = updates[#updates - 1] == 'paused_until'
    if has_later_pause then
      call('HSET', partition_key(partition), 'paused_at', paused_at, 'paused_by', paused_by)
      call('ZADD', PARTITION_PAUSES, paused_until, partition)
    end
    if closed and closed > (paused_until or 0) then call('ZADD', PARTITION_COOLDOWNS, 'GT', closed, partition) end
    changed = changed + 1
  end
end
return done(pack(changed))
