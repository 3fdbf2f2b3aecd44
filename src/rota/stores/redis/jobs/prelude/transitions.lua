-- Cancelling and retrying a job.

local function cancel_job(id, job, reason)
  if job[STATE] == 'running' then
    job[CANCELLING] = true
    save(id, job)
  elseif not FINAL[job[STATE]] then
    finish_job(id, job, 'cancelled', reason or 'cancelled')
  end
end

-- A job that was already due keeps its position in the queue. Earlier attempts no longer count. With `fresh` it loses its
-- steps, and with `restart` a set of `names` and ranges of `items`, but not its `signals`. Call
-- `Dependencies.reopen_followers` afterwards.
local function retry_job(id, job, fresh, restart)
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
  if job[LINKED] then
    local arrivals, message_ids = Unread.arrivals(id)
    if FINAL[state] then Dependencies.drop_rejected(id) end
    if restart then
      local kept = {}
      for _, each in ipairs(restart.signals) do
        local signal = Links.load(id, Links.field(each[1], 1))
        if signal and signal[OUTCOME] == 'succeeded' then kept[each[2]] = kept[each[2]] or signal end
      end
      children = Dependencies.drop_steps(id, job, restart.names)
      for name, signal in pairs(kept) do Links.add(id, name, 1, signal) end
      Dependencies.clear_items(id, restart.items)
    elseif fresh then
      children = Dependencies.drop_steps(id, job)
    elseif state == 'succeeded' then
      Dependencies.drop_steps(id, job)
    end
    Unread.release_ids(id, arrivals, message_ids)
  end
  if job[TASK_VERSION] and (fresh or restart or state == 'succeeded') and not Links.has_steps(id) then job[TASK_VERSION] = nil end
  waiting = waiting and job[WAITS] ~= nil
  if not waiting then job[NOT_BEFORE], job[LISTENING] = nil, nil end
  if FINAL[state] then
    Links.keep_outcome(id, job[TASK], state, job[RESULT], job[REASON])
    if not was_retried[id] then retried_jobs[#retried_jobs + 1], was_retried[id] = id, true end
    set_text(id, job, RESULT, nil)
    set_text(id, job, PROGRESS, nil)
    job[WORKER], job[CLAIMED], job[FINISHED], job[TOOK], job[CANCELLED_BY] = nil, nil, nil, nil, nil
    waiting = (job[LINKED] or job[SEQUENCE]) and Dependencies.link_again(id, job)
  end
  if FINAL[state] or state == 'scheduled' or job[DUE] > now then job[DUE] = now end
  job[STATE], job[EXCUSED], job[LOOKS], job[LOSSES], job[SPARED] = 'queued', job[CLAIM], nil, nil, nil
  if waiting then Links.make_waiting(job) end
  index_job(id, job)
  save(id, job)
  for _, child in ipairs(children) do
    local other = load(child)
    if other then cancel_job(child, other, 'the job that enqueued it started over') end
  end
end
