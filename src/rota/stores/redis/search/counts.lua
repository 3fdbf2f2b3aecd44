-- flags: read-only
-- Read the job counters by queue, task and state: [now, cursor, maximum]. Reads all at once if there are at most `maximum`,
-- else one page. Returns the next cursor ("0" at the end), a flat list of names and counts, and the current time.

local cursor, maximum = input[2], input[3]
local numbers
if cursor == '0' and call('HLEN', COUNTS) <= maximum then
  numbers = call('HGETALL', COUNTS)
else
  cursor, numbers = unpack(call('HSCAN', COUNTS, cursor, 'COUNT', maximum))
end
return done(record(cursor, numbers, now))
