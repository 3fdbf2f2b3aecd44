-- flags: allocates-memory, skips-transfer-lock
-- Check the server and read the layout version: [now, version, needs, make]. With `make`, record `version` and `needs` if no
-- version is recorded yet. Returns the version that was found (nil if none) and the version that a process must support.

local version, needs, make = input[2], input[3], input[4]

-- The scripts need HRANDFIELD, which was added in Redis 6.2. The text 'nknown' matches both "Unknown" and "unknown" in the
-- error.
local probe = redis.pcall('HRANDFIELD', base .. ':nothing')
if probe and string.find(probe.err or '', 'nknown') then return redis.error_reply('OLD the HRANDFIELD command is missing') end

-- A cluster (ARGV[3]) needs sharded channels. Redis 7 added both those channels and REDIS_VERSION.
if ARGV[3] and not redis.REDIS_VERSION then return redis.error_reply('UNSHARDED the SPUBLISH command is missing') end

local found_version, found_needs = unpack(call('HMGET', VERSION, 'version', 'needs'))
if make and not found_version then call('HSET', VERSION, 'version', version, 'needs', needs) end
return done(record(tonumber(found_version) or nil, tonumber(found_needs) or nil))
