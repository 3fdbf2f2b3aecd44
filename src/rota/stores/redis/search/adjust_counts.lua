-- flags: none
-- Add to the job counters of a state: [now, state, groups], where a group is [queue, task, delta].

local state, groups = input[2], input[3]
for _, group in ipairs(groups) do
  local queue, task, delta = unpack(group)
  local name = queue .. '\0' .. task .. '\0' .. state
  if call('HINCRBY', COUNTS, name, delta) <= 0 then call('HDEL', COUNTS, name) end
end
return done(pack(nil))
