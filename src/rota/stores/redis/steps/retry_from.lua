-- flags: none
-- Retry a job and delete some of its links: [now, id, only, claim, names, items, signals]. `only` lists the eligible states, or
-- is nil for all. The last four arguments are the fields of `rota.model.Restart`.
-- Returns the job's state before and after, like `change`. Returns nil if the job has been claimed again since `claim` was
-- read.

local id, only, claim, names, items, signals = unpack(input, 2, 7)

local job = load(id)
if job and job[CLAIM] ~= claim then return done(pack(nil)) end
local before = job and job[STATE] or nil
local allowed = not only or set_of(only)[before]
if job and allowed and before ~= 'running' then
  local restart = {names = set_of(names), items = items, signals = signals}
  retry_job(id, job, false, restart)
  job = load(id)
end
local reply = record(before, job and job[STATE] or nil)
Settle.arm_reopened_links(SETTLE_BATCH)
if call('EXISTS', LINK_WORK) == 1 then Settle.run(SETTLE_BATCH) end
return done(reply)
