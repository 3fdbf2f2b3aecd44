-- flags: none
-- Edit waiting jobs: [now, ids, only, priority, queue, run_at, delay, exact]. `only` lists the eligible states, or is nil for
-- all waiting states. `exact` is the EXACT field that goes with `run_at`. Any other argument that is nil leaves its field
-- unchanged.
-- Returns each job's state before and after the edit. A state is nil if the job does not exist.

local ids, only, priority, queue, run_at, delay, exact = unpack(input, 2, 8)

local allowed = set_of(only or {'scheduled', 'queued', 'held'})

-- A held job is requeued so that admission sees its new values. A job that becomes scheduled loses its partition.
local function edit(id, job)
  local due = run_at
  if not due and delay then due = now + delay end
  local waiting = Links.is_waiting(job)
  local old_due = job[DUE]
  if waiting then old_due = job[NOT_BEFORE] or job[CREATED] end
  if due then job[NOT_BEFORE] = nil end
  if due and due > now then due = due + Batches.wait_of(id, job) end -- an item waits for its batch after the given time
  unindex_job(id, job)
  -- A postponed job keeps the time between its due time and its expiry.
  if job[EXPIRES] and due and due > math.max(now, old_due) then
    job[EXPIRES] = math.min(due + (job[EXPIRES] - old_due), NEVER)
  end
  if priority then job[PRIORITY] = priority end
  if queue then job[QUEUE] = queue end
  if due then job[DUE], job[EXACT] = due, exact end
  -- A job that waits for its links keeps waiting, and the new due time applies afterwards.
  if due and waiting then
    Links.make_waiting(job)
  elseif due and due > now then
    job[STATE], job[PARTITION] = 'scheduled', nil
  elseif due or job[STATE] ~= 'scheduled' then
    job[STATE] = 'queued'
  end
  index_job(id, job)
  save(id, job)
end

local reply = {}
fetch(ids)
for _, id in ipairs(ids) do
  local job = load(id)
  local before = job and job[STATE] or nil
  if before and allowed[before] and is_waiting(job) then edit(id, job) end
  reply[#reply + 1] = record(before, job and job[STATE] or nil)
end
return done(list(reply))
