-- flags: none
-- Pause a queue: [now, queue, until, duration, by]. A queue that is already paused keeps its original start time.

local queue, ends_at, duration, by = input[2], input[3], input[4], input[5]
local found = call('HGET', PAUSES, queue)
local pause = found and cmsgpack.unpack(found)
if not pause or (pause[2] and pause[2] <= now) then pause = {now} end
pause[2], pause[3] = ends_at or duration and now + duration or nil, by
call('HSET', PAUSES, queue, whole_record(pause, 3))
call('DEL', OFFERS) -- they predate the pause; notified workers offer again
Partitions.recheck_after_pause(queue)
notify()
return done(pack(nil))
