-- flags: none
-- Mark these jobs as awaited, so that a message is published when each of them ends: [now, ids]. Returns the ids of the jobs
-- that have already finished or do not exist.

local ids = input[2]

local finished = {}
fetch(ids)
for _, id in ipairs(ids) do
  if Dependencies.await_parent(id) then finished[#finished + 1] = pack(id) end
end
return done(list(finished))
