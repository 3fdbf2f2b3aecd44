-- flags: read-only
-- Return the name of each limit that has a partition: [now].

local names = {}
local partition = call('ZRANGE', PARTITIONS, 0, 0)[1]
while partition do
  local name = Partitions.split(partition)
  names[#names + 1] = name
  -- A name followed by '\1' sorts after all partitions of that limit.
  partition = call('ZRANGEBYLEX', PARTITIONS, '[' .. name .. '\1', '+', 'LIMIT', 0, 1)[1]
end
return done(pack(names))
