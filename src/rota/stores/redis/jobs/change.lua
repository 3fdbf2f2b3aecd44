-- flags: none
-- Cancel, retry or delete jobs: [now, transition, ids, only, fresh, last], where `only` lists the eligible states or is nil.
-- The `last` call of a change also settles the links that have ended. Returns each job's state before and after, nil if it does
-- not exist.

local transition, ids, only, fresh, last = unpack(input, 2, 6)

local allowed = {}
for _, state in ipairs(only or {'scheduled', 'queued', 'held', 'running', 'succeeded', 'failed', 'cancelled'}) do
  allowed[state] = true
end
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
