-- flags: none
-- Unregister the empty waitlists with these names: [now, kind, names].

local kind, names = input[2], input[3]
for _, name in ipairs(names) do
  local priorities = base .. ':' .. kind .. ':priorities:' .. name
  for _, priority in ipairs(call('ZRANGE', priorities, 0, -1)) do
    if call('EXISTS', base .. ':' .. kind .. ':' .. priority .. ':' .. name) == 0 then call('ZREM', priorities, priority) end
  end
  if call('EXISTS', priorities) == 0 then call('SREM', base .. ':' .. kind, name) end
end
return done(pack(nil))
