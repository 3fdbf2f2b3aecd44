-- flags: read-only
-- Read a job's first link after link 0 for each of these names: [now, id, names]. Returns [name, n, outcome, result, arrival]
-- for those that have one.

local id, names = input[2], input[3]

local reply = {}
for _, name in ipairs(names) do
  local first, last = unpack(call('HMGET', Links.counts_key(id), name .. '\0first', name .. '\0last'))
  for n = tonumber(first) or 1, tonumber(last) or 0 do
    local link = Links.find(id, name, n)
    if link then
      reply[#reply + 1] = record(name, n, link[OUTCOME], link[LINK_RESULT], Links.arrival(link))
      break
    end
  end
end
return done(list(reply))
