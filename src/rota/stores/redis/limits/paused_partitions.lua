-- flags: read-only
-- Return a page of the partitions that are paused now, as their names: [now, offset, limit].

local offset, limit = unpack(input, 2, 3)
local first = call('ZCOUNT', PARTITION_PAUSES, '-inf', now) + offset
return done(pack(call('ZRANGE', PARTITION_PAUSES, first, first + limit - 1)))
