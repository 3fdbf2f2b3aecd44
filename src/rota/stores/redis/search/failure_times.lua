-- flags: read-only
-- Return [id, end of the last recorded attempt] for each of these jobs that has one: [now, ids].

local ids = input[2]
local reply = {}
for _, id in ipairs(ids) do
  local ended_at = last_attempt(id)[ATTEMPT_ENDED_AT]
  if ended_at then reply[#reply + 1] = record(id, ended_at) end
end
return done(list(reply))
