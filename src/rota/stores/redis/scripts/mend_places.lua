-- Have all rooms of limits know how many jobs run in them: [now].

local taken = places_taken()
for _, room in ipairs(call('ZRANGE', ROOMS, 0, -1)) do
  local number = call('HGET', room_key(room), 'running')
  if number and not taken[room] then
    call('HDEL', room_key(room), 'running')
    look_at(room)
    if call('EXISTS', room_key(room)) == 0 then forget_room(room) end
  end
end
for room, many in pairs(taken) do
  call('HSET', room_key(room), 'running', many)
  call('ZADD', ROOMS, 0, room)
  look_at(room)
end
return done(pack(nil))
