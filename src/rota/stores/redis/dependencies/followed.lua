-- flags: read-only
-- Return those of these jobs that have followers: [now, ids].

local reply = {}
for _, id in ipairs(input[2]) do
  if Links.has_followers(id) then reply[#reply + 1] = pack(id) end
end
return done(list(reply))
