-- flags: read-only
-- Return those of a job's links that exist, each after its index and with its result cut: [now, id, [name, n], bytes].

local id, places, bytes = unpack(input, 2, 4)
local reply = {}
for at, place in ipairs(places) do
  local link = Links.load(id, Links.field(place[1], place[2]))
  if link then
    local result = link[LINK_RESULT]
    if type(result) == 'table' then result = call('HGET', Links.kept_key(link[PARENT]), result[1]) or nil end
    link[LINK_RESULT] = result and beginning(result, bytes)
    reply[#reply + 1] = record(at - 1, unpack(link, 1, LINK_REASON))
  end
end
return done(list(reply))
