-- flags: allocates-memory
-- Append a message to an inbox and wake its job: [now, id, inbox, value, max_size, posted]. `posted` is as in
-- `Messages.append`. Returns a `Posted` and the job's state. The `Posted` is nil if the job has finished or does not exist.

local id, inbox, value, max_size, posted = unpack(input, 2, 6)

local job = load(id)
if job and posted and Links.find(id, posted, 1) then return done(record('duplicate', job[STATE])) end
if not job or FINAL[job[STATE]] then return done(array(2) .. pack(nil, job and job[STATE])) end
return done(record(Messages.append(id, job, inbox, value, max_size, posted), job[STATE]))
