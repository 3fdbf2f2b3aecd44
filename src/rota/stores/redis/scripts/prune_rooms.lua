-- Forget up to so many rooms of limits that nothing holds on to: [now, many]. Answers how many were met. Rooms that are to be
-- looked at later than any claim says are looked at now: the clock was set back since. Schedules are pruned along with them, which
-- spares those who have none a call.

local LATER = 3600000000 -- one that something holds on to is looked at again after so long

local rooms = call('ZRANGEBYSCORE', REMEMBERED, '-inf', before_moment(now), 'LIMIT', 0, input[2])
for _, room in ipairs(rooms) do
  if call('HEXISTS', room_key(room), 'running') == 1 or call('HEXISTS', room_key(room), 'held') == 1 then
    call('ZADD', REMEMBERED, now + LATER, room)
  else
    forget_room(room)
  end
end
for _, name in ipairs(call('SMEMBERS', HOLDING)) do
  if call('ZCOUNT', looks_key(name), string.format('%.0f', now + 2 * AGAIN), '+inf') > 0 then look_at_limit(name) end
end
prune_schedules()
return done(pack(#rooms))
