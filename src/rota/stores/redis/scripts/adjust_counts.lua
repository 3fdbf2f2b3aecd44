-- flags: none
-- Add to the job counters of a state: [now, state, groups], where a group is [queue, task, delta].

local state = input[2]
for _, group in ipairs(input[3]) do
  local name = group[1] .. '\0' .. group[2] .. '\0' .. state
  if call('HINCRBY', COUNTS, name, group[3]) <= 0 then call('HDEL', COUNTS, name) end
end
return done(pack(nil))
