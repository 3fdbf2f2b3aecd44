-- Cancelling and retrying a job.

local function cancel_job(id, job, reason)
  if job[STATE] == 'running' then
    job[CANCELLING] = true
    save(id, job)
  elseif not FINAL[job[STATE]] then
    finish_job(id, job, 'cancelled', reason or 'cancelled')
  end
end

-- A job that was already due keeps its position in the queue. Earlier attempts no longer count.
local function retry_job(id, job)
  local state, waiting = job[STATE], is_waiting(job)
  if FINAL[state] then
    if key_holder(job) then return end
    acquire_key(id, job)
  end
  unindex_job(id, job)
  if FINAL[state] then
    set_text(id, job, RESULT, nil)
    set_text(id, job, PROGRESS, nil)
    job[WORKER], job[CLAIMED], job[FINISHED], job[TOOK] = nil, nil, nil, nil
    if job[LINKED] or job[SEQUENCE] then link_again(id, job) end
    waiting = job[WAITS] ~= nil
  end
  if FINAL[state] or state == 'scheduled' or job[DUE] > now then job[DUE] = now end
  job[STATE], job[EXCUSED], job[LOOKS] = 'queued', job[CLAIM], nil
  if waiting then make_waiting(job) end
  index_job(id, job)
  save(id, job)
end
