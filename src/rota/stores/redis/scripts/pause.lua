-- flags: none
-- Pause a queue: [now, queue, until, duration, by]. A queue that is already paused keeps its original start time.

local queue, ends_at, duration, by = input[2], input[3], input[4], input[5]
local at = now
local found = call('HGET', PAUSES, queue)
if found then
  local pause = cmsgpack.unpack(found)
  if not pause[2] or pause[2] > now then at = pause[1] end
end
call('HSET', PAUSES, queue, record(at, ends_at or duration and now + duration or nil, by))
call('DEL', OFFERS) -- they predate the pause; notified workers offer again
notify()
return done(pack(nil))
