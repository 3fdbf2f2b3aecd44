-- flags: read-only
-- Return the head of an unfinished job's sequence and the number of jobs before that job, or nil: [now, id].

local id = input[2]

local job = load(id)
local key = job and not FINAL[job[STATE]] and job[SEQUENCE] and Links.sequence_key(job[SEQUENCE])
local ahead = key and call('ZRANK', key, id)
if not ahead then return done(NIL) end
return done(record(canonical_id(call('ZRANGE', key, 0, 0)[1]), ahead))
