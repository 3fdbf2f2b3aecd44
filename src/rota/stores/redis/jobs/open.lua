-- flags: allocates-memory, skips-transfer-lock
-- Record the layout version if none is recorded: [now, version, needs, make]. Returns the version found (nil if none) and the
-- version that a process must support.

local version, needs, make = input[2], input[3], input[4]

-- The scripts need HRANDFIELD, which was added in Redis 6.2.
local probe = redis.pcall('HRANDFIELD', base .. ':nothing')
if probe and string.find(probe.err or '', 'nknown') then return redis.error_reply('OLD the HRANDFIELD command is missing') end

-- Redis 7 added both sharded channels and REDIS_VERSION.
if ARGV[3] and not redis.REDIS_VERSION then return redis.error_reply('UNSHARDED the SPUBLISH command is missing') end

local found_version, found_needs = unpack(call('HMGET', VERSION, 'version', 'needs'))
if make and not found_version then call('HSET', VERSION, 'version', version, 'needs', needs) end
return done(record(tonumber(found_version) or nil, tonumber(found_needs) or nil))
