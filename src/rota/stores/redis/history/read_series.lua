-- flags: read-only
-- Return the current time and the members in each range: [now, ranges].

local ranges = input[2]
local reply = {}
for at, range in ipairs(ranges) do
  local series, first, last = unpack(range)
  reply[at] = pack(call('ZRANGEBYSCORE', history_key(series), first, last))
end
return done(array(2) .. pack(now) .. list(reply))
