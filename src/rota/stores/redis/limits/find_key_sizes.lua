-- flags: read-only
-- Return the size of the key of each of these partitions, or false: [now, partitions].

local partitions = input[2]
local sizes = {}
for number, partition in ipairs(partitions) do
  local name, key = unpack(partition)
  sizes[number] = Partitions.key_size(name, key) or false
end
return done(pack(sizes))
