-- flags: read-only
-- Return those of these jobs that have parents or steps: [now, ids].

local ids = input[2]

local function has_parents_or_steps(id)
  local counts = Links.counts_key(id)
  if call('EXISTS', counts) == 0 then return false end
  -- Older releases saved steps without the counter `steps`.
  return call('HEXISTS', counts, '\0last') == 1 or call('HEXISTS', counts, '\0steps') == 1 or Links.has_steps(id)
end

local reply = {}
for _, id in ipairs(ids) do
  if has_parents_or_steps(id) then reply[#reply + 1] = pack(id) end
end
return done(list(reply))
