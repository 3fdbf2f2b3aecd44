-- flags: none
-- Have the end of these jobs published, and return the ids of those that have finished or do not exist: [now, ids].

local ids = input[2]

local finished = {}
fetch(ids)
for _, id in ipairs(ids) do
  if Dependencies.await_parent(id) then finished[#finished + 1] = pack(id) end
end
return done(list(finished))
