-- flags: none
-- Cancel, retry or delete jobs: [now, transition, ids, only, fresh, last]. `only` lists the eligible states, or is nil for all.
-- With `fresh`, a retried job loses its steps. A large change takes several calls, and `last` marks the final call, which also
-- settles the links whose parents have ended.
-- Returns each job's state before and after the change. A state is nil if the job does not exist.

local transition, ids, only, fresh, last = unpack(input, 2, 6)

local allowed = set_of(only or {'scheduled', 'queued', 'held', 'running', 'succeeded', 'failed', 'cancelled'})
-- A running job can be cancelled, but not retried or deleted.
if transition ~= 'cancel' then allowed.running = nil end

local function delete(id, job)
  unindex_job(id, job)
  delete_job(id, job)
end

local function retry(id, job) retry_job(id, job, fresh) end

local transitions = {cancel = cancel_job, retry = retry, delete = delete}
local reply = {}
fetch(ids)
for _, id in ipairs(ids) do
  local job = load(id)
  local before = job and job[STATE] or nil
  if before and allowed[before] then
    transitions[transition](id, job)
    job = load(id)
  end
  reply[#reply + 1] = record(before, job and job[STATE] or nil)
end
Settle.arm_reopened_links(SETTLE_BATCH)
if last and call('EXISTS', LINK_WORK) == 1 then Settle.run(SETTLE_BATCH) end
return done(list(reply))
