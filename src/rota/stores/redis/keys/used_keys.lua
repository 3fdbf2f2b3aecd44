-- flags: read-only
-- Return those of these unique keys that a stored job has: [now, keys].

local keys = input[2]

local used = {}
for _, key in ipairs(keys) do
  -- This range has exactly the members that begin with the key and NUL.
  local first_member = call('ZRANGEBYLEX', KEY_INDEX, '[' .. key_member(key, ''), '(' .. key .. '\1', 'LIMIT', 0, 1)[1]
  if first_member then used[#used + 1] = key end
end
return done(pack(used))
