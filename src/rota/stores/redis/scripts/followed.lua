-- Return those of these jobs that have followers: [now, ids]. Read-only.

local reply = {}
for _, id in ipairs(input[2]) do
  if call('EXISTS', followers_key(id)) == 1 then reply[#reply + 1] = pack(id) end
end
return done(list(reply))
