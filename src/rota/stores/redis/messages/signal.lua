-- flags: allocates-memory
-- Store a signal and wake its job, unless the job already has that signal or the wait has timed out: [now, id, name, value,
-- for_retry]. With `for_retry`, a failed or cancelled job also accepts the signal, which its retry then receives.
-- Returns whether the signal was stored, and the job's state, which is nil if the job does not exist.

local id, name, value, for_retry = unpack(input, 2, 5)

local job = load(id)
if not job then return done(record(false, nil)) end
local has_ended = FINAL[job[STATE]]
if has_ended and (not for_retry or job[STATE] == 'succeeded') then return done(record(false, job[STATE])) end

local step = name:sub(1, -#SIGNAL - 1)
-- Link 1 of the name is the signal, or the timeout of the wait.
local earlier = Links.find(id, name, 1)
if earlier and not has_ended then return done(record(false, job[STATE])) end
if earlier then
  -- For a retry, the signal replaces only a timeout that the job did not catch, or a signal that the job rejected.
  local is_uncaught_timeout = earlier[OUTCOME] ~= 'succeeded' and not Dependencies.has_mark(id, step .. CAUGHT)
  local is_replaceable = is_uncaught_timeout or Dependencies.has_mark(id, step .. REJECTED)
  if not is_replaceable then return done(record(false, job[STATE])) end
end

if has_ended then Dependencies.delete_named(id, step .. REJECTED) end
Links.add(id, name, 1, Links.arriving(id, value))
job[LINKED] = true
Settle.wake(id, job)
save(id, job)
return done(record(true, job[STATE]))
