-- Cancelling and retrying a job.

-- Cancel a waiting job. A running job is only marked, and its worker learns of the mark from its next heartbeat.
local function cancel_job(id, job, reason)
  if job[STATE] == 'running' then
    job[CANCELLING] = true
    save(id, job)
  elseif not FINAL[job[STATE]] then
    finish_job(id, job, 'cancelled', reason or 'cancelled')
  end
end

-- Delete the links that a retry makes a job forget, and return the unfinished children that the retry must cancel.
-- - With `restart`, the job is retried from a step. It loses the links whose names are in the set `restart.names`, and the
--   values of the stream items in the ranges `restart.items`. It keeps the signals in `restart.signals`.
-- - With `fresh`, the job loses all its steps.
-- - With neither, only a succeeded job loses its steps, and its children are not cancelled.
local function forget_links(id, job, fresh, restart)
  -- Note the job's messages, so that the ids of those that are deleted below can be released at the end.
  local arrivals, message_ids = Unread.arrivals(id)
  if FINAL[job[STATE]] then Dependencies.drop_rejected(id) end
  local children = {}
  if restart then
    -- Each entry of `restart.signals` is [the name of a wait, the new name for its signal]. Link 1 of a wait is its signal.
    local kept = {}
    for _, each in ipairs(restart.signals) do
      local old_name, new_name = each[1], each[2]
      local signal = Links.find(id, old_name, 1)
      if signal and signal[OUTCOME] == 'succeeded' and not kept[new_name] then kept[new_name] = signal end
    end
    children = Dependencies.drop_steps(id, job, restart.names)
    for name, signal in pairs(kept) do Links.add(id, name, 1, signal) end
    Dependencies.clear_items(id, restart.items)
  elseif fresh then
    children = Dependencies.drop_steps(id, job)
  elseif job[STATE] == 'succeeded' then
    Dependencies.drop_steps(id, job)
  end
  Unread.release_ids(id, arrivals, message_ids)
  return children
end

-- Queue a job again. A job that was already due keeps its position in the queue. Earlier attempts no longer count. A finished
-- job is left unchanged if it is outdated or if another job has its key. Call `Dependencies.reopen_followers` afterwards.
-- `fresh` and `restart` decide which links the job loses; see `forget_links`.
local function retry_job(id, job, fresh, restart)
  -- `waiting` is whether the job will wait for links after the retry. It starts as whether the job waits for links now, and is
  -- corrected below.
  local state, waiting = job[STATE], Links.is_waiting(job)
  if FINAL[state] then
    if job[OUTDATED] or (job[DEBOUNCE_KEY] and Debounce.unfinished(job)) then return end
    job[KEY] = given_key(job)
    if key_holder(job) then return end
    if job[DEBOUNCE_KEY] then add(KEY_INDEX, 0, key_member(job[KEY], id)) end
    acquire_key(id, job)
  end
  unindex_job(id, job)
  local children = {}
  if job[LINKED] then children = forget_links(id, job, fresh, restart) end
  local starts_over = fresh or restart or state == 'succeeded'
  if job[TASK_VERSION] and starts_over and not Links.has_steps(id) then job[TASK_VERSION] = nil end
  -- `forget_links` may have deleted all the links that the job was waiting for.
  waiting = waiting and job[WAITS] ~= nil
  if not waiting then job[NOT_BEFORE], job[LISTENING] = nil, nil end
  if FINAL[state] then
    Links.keep_outcome(id, job[TASK], state, job[RESULT], job[REASON])
    if not was_retried[id] then
      retried_jobs[#retried_jobs + 1] = id
      was_retried[id] = true
    end
    set_text(id, job, RESULT, nil)
    set_text(id, job, PROGRESS, nil)
    job[WORKER], job[CLAIMED], job[FINISHED], job[TOOK], job[CANCELLED_BY] = nil, nil, nil, nil, nil
    -- A finished job waits again for its parents that have not succeeded, and for its predecessor in a sequence.
    waiting = (job[LINKED] or job[SEQUENCE]) and Dependencies.link_again(id, job)
  end
  if FINAL[state] or state == 'scheduled' or job[DUE] > now then job[DUE] = now end
  job[STATE] = 'queued'
  job[EXCUSED] = job[CLAIM]
  job[UNKNOWN_RELEASES], job[LOSSES], job[SPARED] = nil, nil, nil
  if waiting then Links.make_waiting(job) end
  index_job(id, job)
  save(id, job)
  for _, child in ipairs(children) do
    local other = load(child)
    if other then cancel_job(child, other, 'the job that enqueued it started over') end
  end
end
