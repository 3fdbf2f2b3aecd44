-- flags: read-only
-- For each partition, return the size that was set for its key, or false: [now, partitions], each [name, key].

local partitions = input[2]
local sizes = {}
for number, partition in ipairs(partitions) do
  local name, key = unpack(partition)
  sizes[number] = Partitions.key_size(name, key) or false
end
return done(pack(sizes))
