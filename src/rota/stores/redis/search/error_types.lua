-- flags: read-only
-- Return [id, exception type] for each of these jobs whose last recorded attempt has one: [now, ids].

local ids = input[2]
local reply = {}
for _, id in ipairs(ids) do
  local kind = last_error_type(id)
  if kind ~= '' then reply[#reply + 1] = record(id, kind) end
end
return done(list(reply))
