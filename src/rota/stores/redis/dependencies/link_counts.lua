-- flags: read-only
-- Return the counters of each job's links, as a flat list of fields and values: [now, ids].

local ids = input[2]

local reply = {}
for number, id in ipairs(ids) do reply[number] = pack(call('HGETALL', Links.counts_key(id))) end
return done(list(reply))
