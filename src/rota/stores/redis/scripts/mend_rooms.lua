-- Have these rooms of limits know whom they hold: [now, rooms], a room being [room, names] with the names of lines in which it
-- may hold jobs. Those that hold some are looked at.

for _, each in ipairs(input[2]) do
  local room, names = each[1], each[2]
  local key, limit_name, room_name = room_key(room), named(room)
  local held, sum = {}, 0
  for _, name in ipairs(names) do
    local many = length_of('held', name)
    if many > 0 then held[name:sub(1, -#room - 2)] = many end
    sum = sum + many
  end
  for _, field in ipairs(call('HKEYS', key)) do
    if (field == 'held' and sum == 0) or (field:find('\0', 1, true) and not held[field]) then call('HDEL', key, field) end
  end
  for field, many in pairs(held) do call('HSET', key, field, many) end
  if sum > 0 then
    call('HSET', key, 'held', sum)
    call('ZADD', ROOMS, 0, room)
    call('ZADD', looks_key(limit_name), now, room_name)
    call('SADD', HOLDING, limit_name)
    ring()
  else
    let_go(room)
    if call('EXISTS', key) == 0 then forget_room(room) end
  end
end
return done(pack(nil))
