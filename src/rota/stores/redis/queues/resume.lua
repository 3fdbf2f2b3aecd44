-- flags: none
-- Resume a queue: [now, queue]. Returns whether it was still paused.

local queue = input[2]
local found = call('HGET', PAUSES, queue)
call('HDEL', PAUSES, queue)
Partitions.recheck_after_pause(queue)
notify()
local ends_at = found and cmsgpack.unpack(found)[2]
return done(pack(found ~= false and (not ends_at or ends_at > now)))
