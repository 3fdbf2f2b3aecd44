-- flags: none
-- Set or clear the sizes of keys, and recheck these partitions: [now, sizes, partitions]. A size is
-- [name, key, text, burst], and a nil text clears it.

local sizes, partitions = unpack(input, 2, 3)
for _, size in ipairs(sizes) do
  local name, key, text, burst = unpack(size, 1, 4)
  local partition = Partitions.name({name, key})
  -- This range has the members that begin with the partition and NUL.
  local old = call('ZRANGEBYLEX', KEY_SIZES, '[' .. partition .. '\0', '(' .. partition .. '\1')[1]
  if old then call('ZREM', KEY_SIZES, old) end
  if text then call('ZADD', KEY_SIZES, 0, partition .. '\0' .. text) end
  Partitions.set_burst(name, key, text, burst)
end
for _, permit in ipairs(partitions) do Partitions.request_recheck(Partitions.name(permit)) end
return done(pack(nil))
