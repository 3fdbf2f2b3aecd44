-- flags: none
-- Have the end of these jobs published, and return the ids of those that have finished or do not exist: [now, ids].

local finished = {}
fetch(input[2])
for _, id in ipairs(input[2]) do
  if Dependencies.await_parent(id) then finished[#finished + 1] = pack(id) end
end
return done(list(finished))
