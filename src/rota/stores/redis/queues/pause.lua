-- flags: none
-- Pause a queue: [now, queue, until, duration, by]. The pause ends at `until`, or else after `duration`, or never if both are
-- nil. A queue that is already paused keeps its original start time.

local ENDS_AT, PAUSED_BY = 2, 3 -- a pause is [paused at, until, by]

local queue, ends_at, duration, by = unpack(input, 2, 5)
if duration and not ends_at then ends_at = now + duration end
local found = call('HGET', PAUSES, queue)
local pause = found and cmsgpack.unpack(found)
local has_ended = pause and pause[ENDS_AT] and pause[ENDS_AT] <= now
if not pause or has_ended then pause = {now} end
pause[ENDS_AT] = ends_at
pause[PAUSED_BY] = by
call('HSET', PAUSES, queue, whole_record(pause, 3))
call('DEL', OFFERS) -- the offers predate the pause; the notified workers offer again
Partitions.recheck_after_pause(queue)
notify()
return done(pack(nil))
