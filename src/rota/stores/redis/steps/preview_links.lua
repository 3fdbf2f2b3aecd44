-- flags: read-only
-- Preview some of a job's links: [now, id, places, bytes], where a place is [name, n]. For each link that exists, returns its
-- index in `places`, counted from 0, followed by the link's fields. Results are cut to about `bytes` bytes.

local id, places, bytes = unpack(input, 2, 4)
local reply = {}
for at, place in ipairs(places) do
  local name, n = place[1], place[2]
  local link = Links.find(id, name, n)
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
