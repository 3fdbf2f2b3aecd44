-- flags: read-only
-- Return when each of these jobs was created, or 0 if it does not exist: [now, ids].

local ids = input[2]
local reply = {}
fetch(ids)
for number, id in ipairs(ids) do
  local job = load(id)
  reply[number] = pack(job and job[CREATED] or 0)
end
return done(list(reply))
