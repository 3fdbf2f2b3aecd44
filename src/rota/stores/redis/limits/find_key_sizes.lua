-- flags: read-only
-- Return [name, key, size, burst] for each partition whose key has a size: [now, partitions], each [name, key].

local partitions = input[2]
local sizes = {}
for _, partition in ipairs(partitions) do
  local name, key = unpack(partition)
  local size, burst = Partitions.key_size(name, key)
  if size then sizes[#sizes + 1] = {name, key, size, burst} end
end
return done(pack(sizes))
