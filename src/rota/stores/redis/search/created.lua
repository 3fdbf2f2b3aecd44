-- flags: read-only
-- Return when each of these jobs was created, or 0 if it does not exist: [now, ids].

local reply = {}
fetch(input[2])
for number, id in ipairs(input[2]) do
  local job = load(id)
  reply[number] = pack(job and job[CREATED] or 0)
end
return done(list(reply))
