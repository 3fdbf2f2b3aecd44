-- flags: read-only
-- Return the current time, the earliest run after that time, and a page of the stored schedules that are due: [now, skip,
-- limit].

local skip, limit = input[2], input[3]
local fields = call('ZRANGEBYSCORE', STORED_DUE, '-inf', now, 'LIMIT', skip, limit)
return done(record(now, next_stored_run(now), #fields > 0 and call('HMGET', STORED, unpack(fields)) or {}))
