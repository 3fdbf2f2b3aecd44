-- flags: read-only
-- Return [name, key, size, burst] for a page of the sizes of keys: [now, limit, name, key]. The page follows that name and key.

local limit, after_name, after_key = unpack(input, 2, 4)
-- This is after every member that begins with the partition and NUL.
local start = '(' .. Partitions.name({after_name, after_key}) .. '\1'
local sizes = {}
for number, member in ipairs(call('ZRANGEBYLEX', KEY_SIZES, start, '+', 'LIMIT', 0, limit)) do
  local name, key, size = member:match('^(%Z*)%z(%Z*)%z(.*)$')
  sizes[number] = {name, key, size, Partitions.burst(name, key, size)}
end
return done(pack(sizes))
