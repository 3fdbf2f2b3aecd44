-- flags: read-only
-- Return those of these unique keys that a stored job has: [now, keys].

local used = {}
for _, key in ipairs(input[2]) do
  if call('ZRANGEBYLEX', KEY_INDEX, '[' .. key_member(key, ''), '(' .. key .. '\1', 'LIMIT', 0, 1)[1] then used[#used + 1] = key end
end
return done(pack(used))
