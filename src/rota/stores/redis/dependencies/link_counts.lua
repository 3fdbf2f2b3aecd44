-- flags: read-only
-- Return the counters of each job's links, as a flat list of fields and values: [now, ids].

local reply = {}
for number, id in ipairs(input[2]) do reply[number] = pack(call('HGETALL', Links.counts_key(id))) end
return done(list(reply))
