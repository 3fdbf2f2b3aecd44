-- flags: read-only
-- Return the size of the key of each of these partitions, or false: [now, partitions].

local sizes = {}
for number, permit in ipairs(input[2]) do sizes[number] = Partitions.key_size(permit[1], permit[2]) or false end
return done(pack(sizes))
