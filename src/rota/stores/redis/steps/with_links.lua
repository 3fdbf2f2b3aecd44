-- flags: read-only
-- Return those of these jobs that have links: [now, ids].

local reply = {}
for _, id in ipairs(input[2]) do
  if call('EXISTS', Links.key(id)) == 1 then reply[#reply + 1] = pack(id) end
end
return done(list(reply))
