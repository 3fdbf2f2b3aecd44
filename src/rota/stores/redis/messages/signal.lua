-- flags: allocates-memory
-- Store a signal and wake its job, unless the job already has that signal or the wait has timed out: [now, id, name, value,
-- keep]. With `keep`, a failed or cancelled job also accepts the signal, and keeps it for a retry.
-- Returns whether the signal was stored, and the job's state, which is nil if the job does not exist.

local id, name, value, keep = unpack(input, 2, 5)

local job = load(id)
local keeps = keep and job and FINAL[job[STATE]] and job[STATE] ~= 'succeeded'
if not job or (FINAL[job[STATE]] and not keeps) then return done(record(false, job and job[STATE])) end
local step = name:sub(1, -#SIGNAL - 1)
-- Link 1 of the name is the signal, or the timeout of the wait.
local earlier = Links.find(id, name, 1)
if earlier then
  -- A signal that is kept for a retry replaces a timeout that the job did not catch, or a signal that it rejected.
  local uncaught = earlier[OUTCOME] ~= 'succeeded' and not Dependencies.has_mark(id, step .. CAUGHT)
  local replaces = keeps and (uncaught or Dependencies.has_mark(id, step .. REJECTED))
  if not replaces then return done(record(false, job[STATE])) end
end
if keeps then Dependencies.delete_named(id, step .. REJECTED) end
Links.add(id, name, 1, Links.arriving(id, value))
job[LINKED] = true
Settle.wake(id, job)
save(id, job)
return done(record(true, job[STATE]))
