-- flags: allocates-memory
-- Store a signal and wake its job, unless the job has that signal or its timeout: [now, id, name, value]. Returns whether it
-- was stored and the job's state, which is nil if it does not exist.

local id, name, value = unpack(input, 2, 4)

local job = load(id)
if not job or FINAL[job[STATE]] or load_link(id, link_field(name, 1)) then return done(record(false, job and job[STATE])) end
require_version(SIGNALS_VERSION)
add_link(id, name, 1, {nil, false, false, 'succeeded', value})
job[LINKED] = true
wake(id, job)
save(id, job)
return done(record(true, job[STATE]))
