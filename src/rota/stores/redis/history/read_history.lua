-- flags: read-only
-- Return the current time and the members in each range: [now, ranges].

local reply = {}
for at, range in ipairs(input[2]) do reply[at] = pack(call('ZRANGEBYSCORE', history_key(range[1]), range[2], range[3])) end
return done(array(2) .. pack(now) .. list(reply))
