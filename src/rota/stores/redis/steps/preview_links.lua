-- flags: read-only
-- Preview some of a job's links: [now, id, positions, bytes], where a position is [name, n]. For each link that exists, returns its
-- index in `positions`, counted from 0, followed by the link's fields. Results are cut to about `bytes` bytes.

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
    reply[#reply + 1] = record(at - 1, unpack(link, 1, LINK_REASON))
  end
end
return done(list(reply))
