-- flags: read-only
-- Return those of these jobs that have followers: [now, ids].

local ids = input[2]

local reply = {}
for _, id in ipairs(ids) do
  if Links.has_followers(id) then reply[#reply + 1] = pack(id) end
end
return done(list(reply))
