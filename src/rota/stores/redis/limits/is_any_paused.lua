-- flags: read-only
-- Return whether one of these partitions is paused now: [now, partitions]. A partition is [name, key].

local partitions = input[2]
for _, permit in ipairs(partitions) do
  local ends_at = tonumber(call('ZSCORE', PARTITION_PAUSES, Partitions.name(permit)))
  if ends_at and ends_at > now then return done(pack(true)) end
end
return done(pack(false))
