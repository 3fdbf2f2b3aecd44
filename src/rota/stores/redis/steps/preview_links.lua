-- flags: read-only
-- Return those of a job's links that exist, each after its index and with its result cut: [now, id, [name, n], bytes].

local id, places, bytes = unpack(input, 2, 4)
local reply = {}
for at, place in ipairs(places) do
  local name, n = place[1], place[2]
  local link = Links.load(id, Links.field(name, n))
  if link then
    local result = link[LINK_RESULT]
    if type(result) == 'table' then -- a shared result, which the link names by its digest
      local digest = result[1]
      result = call('HGET', Links.kept_key(link[PARENT]), digest) or nil
    end
    link[LINK_RESULT] = result and beginning(result, bytes)
    reply[#reply + 1] = record(at - 1, unpack(link, 1, LINK_REASON))
  end
end
return done(list(reply))
