-- flags: read-only
-- Return [id, end of the last recorded attempt] for each of these jobs that has one: [now, ids].

local ids = input[2]
local reply = {}
for _, id in ipairs(ids) do
  local last = call('LRANGE', attempts_key(id), -1, -1)[1]
  if last then
    local _, _, _, ended_at = unpack(cmsgpack.unpack(last), 1, 4)
    reply[#reply + 1] = record(id, ended_at)
  end
end
return done(list(reply))
