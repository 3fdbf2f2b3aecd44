-- flags: read-only
-- Preview some of a job's links: [now, id, positions, bytes], where a position is [name, n]. For each link that exists, returns its
-- index in `positions`, counted from 0, with the link's fields, and then its timing. Results are cut to about `bytes` bytes.

local id, positions, bytes = unpack(input, 2, 4)
local reply = {}
for at, position in ipairs(positions) do
  local name, n = position[1], position[2]
  local link = Links.find(id, name, n)
  if link then
    local result = link[LINK_RESULT]
    if type(result) == 'table' then -- a shared result, which the link names by its digest
      local digest = result[1]
      result = call('HGET', Links.kept_key(link[PARENT]), digest) or nil
    end
    link[LINK_RESULT] = result and beginning(result, bytes)
    reply[#reply + 1] = list({record(at - 1, unpack(link, 1, LINK_REASON)), record(unpack(link, LINK_REASON + 1, LINK_REASON + 2))})
  end
end
return done(list(reply))
