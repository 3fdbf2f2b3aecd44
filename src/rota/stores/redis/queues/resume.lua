-- flags: none
-- Resume a queue: [now, queue]. Returns whether it was still paused.

local queue = input[2]
local found = call('HGET', PAUSES, queue)
call('HDEL', PAUSES, queue)
Partitions.recheck_after_pause(queue)
notify()
if not found then return done(pack(false)) end
local _, ends_at = unpack(cmsgpack.unpack(found), 1, 2)
return done(pack(not ends_at or ends_at > now))
