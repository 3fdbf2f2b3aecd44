-- flags: read-only
-- Return those of these jobs that have links: [now, ids].

local ids = input[2]

local reply = {}
for _, id in ipairs(ids) do
  if call('EXISTS', Links.key(id)) == 1 then reply[#reply + 1] = pack(id) end
end
return done(list(reply))
