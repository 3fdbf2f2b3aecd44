-- flags: read-only
-- Return the current time and every pause that was not resumed by hand, even if it has ended: [now]. Each is [queue, [paused
-- at, until, by]].

local reply = {}
local pauses = call('HGETALL', PAUSES)
for at = 1, #pauses, 2 do
  reply[#reply + 1] = array(2) .. pack(pauses[at]) .. pauses[at + 1]
end
return done(array(2) .. pack(now) .. list(reply))
