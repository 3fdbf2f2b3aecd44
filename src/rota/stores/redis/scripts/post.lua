-- flags: allocates-memory
-- Append a message to an inbox and wake its job: [now, id, inbox, value, max_size, posted]. Returns a `Posted`, or nil if the job
-- has finished or does not exist, and the job's state.

local id, inbox, value, max_size, posted = unpack(input, 2, 6)

local job = load(id)
if job and posted and Links.load(id, Links.field(posted, 1)) then return done(record('duplicate', job[STATE])) end
if not job or FINAL[job[STATE]] then return done(array(2) .. pack(nil, job and job[STATE])) end
local last, size = unpack(call('HMGET', Links.counts_key(id), inbox .. '\0last', inbox .. '\0size'))
if (size or 0) + #value + MESSAGE_SIZE > max_size then return done(record('full', job[STATE])) end
require_version(SIGNALS_VERSION)
if posted then Links.add(id, posted, 1, {nil, false, false, 'succeeded'}) end
Links.add(id, inbox, (last or 0) + 1, Links.arriving(id, value))
job[LINKED] = true
Settle.wake(id, job)
save(id, job)
return done(record('added', job[STATE]))
