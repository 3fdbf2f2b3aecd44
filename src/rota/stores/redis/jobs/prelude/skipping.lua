-- Claims that leave some tasks to other workers.

local SKIP_STEP, MAX_SKIP_STEP = 20, 1000 -- the extra jobs in the first step of a scan, and the jobs in its largest
local MAX_SKIPPED, MIN_REMEMBERED, REMEMBER_FOR = 2000, 500, 5000000
local RESCAN_FACTOR = 250 -- microseconds between rescans, for each skipped job

local Skipping = {}

-- Return how many queued jobs of tasks other than these each queue has. The tasks are sets by queue.
function Skipping.count_others(skipped)
  local totals = {}
  local function add_up(queue, task, jobs)
    if not (skipped[queue] and skipped[queue][task]) then totals[queue] = (totals[queue] or 0) + jobs end
  end
  local counters = call('HGETALL', COUNTS)
  for at = 1, #counters, 2 do
    local queue, task = counters[at]:match('^([^%z]*)%z([^%z]*)%zqueued$')
    if queue then add_up(queue, task, tonumber(counters[at + 1])) end
  end
  for queue, tasks in pairs(count_deltas) do
    for task, states in pairs(tasks) do add_up(queue, task, states.queued or 0) end
  end
  return totals
end

-- Append the first `limit` jobs of a waitlist that are not of these tasks to `found`. One call passes a bounded number of jobs.
-- The hash `cursors` remembers where a long run of skipped jobs ended, and the next call resumes there.
function Skipping.scan(found, key, priority, tasks, limit, cursors)
  local resume = call('HGET', cursors, key)
  local from = (resume and call('ZRANK', key, resume) or -1) + 1
  local step, skipped, kept, leading, last = math.min(limit + SKIP_STEP, MAX_SKIP_STEP), 0, 0, 0, nil
  repeat
    local page, ids = call('ZRANGE', key, from, from + step - 1, 'WITHSCORES'), {}
    for at = 1, #page, 2 do ids[#ids + 1] = page[at] end
    fetch(ids)
    for number, id in ipairs(ids) do
      if job_cache[id] and tasks[(group_of(job_cache[id]))] then
        skipped = skipped + 1
        if kept == 0 then leading, last = skipped, id end
      elseif kept < limit then
        kept = kept + 1
        found[#found + 1] = {head = id, due = tonumber(page[2 * number]), priority = priority, key = key}
      end
    end
    local ended = #ids < step
    from, step = from + step, math.min(4 * step, MAX_SKIP_STEP)
  until ended or kept == limit or skipped >= MAX_SKIPPED
  if leading >= MAX_SKIPPED then
    call('HSET', cursors, key, last, 'since', now)
    notify() -- so that the worker claims again
  elseif leading >= MIN_REMEMBERED or (resume and last) then
    call('HSET', cursors, key, last, 'since', call('HGET', cursors, 'since') or now)
  end
  return kept
end

-- Return the first jobs of each queue from the cursors on. Also return the age up to which the cursors can be trusted.
--
-- A job may have been queued before a cursor. The counters rule that out if all jobs were found. If there are more than the
-- claim takes, only their order is at stake, so the time between rescans grows with their cost.
function Skipping.scan_queues(queues, limit, skipped, cursors)
  local others, found, trusted_for = Skipping.count_others(skipped), {}, math.huge
  for _, queue in ipairs(queues) do
    local total, length = others[queue] or 0, 0
    local left = math.min(limit, total)
    local priorities = left > 0 and call('ZRANGE', base .. ':queued:priorities:' .. queue, 0, -1) or {}
    for at = #priorities, 1, -1 do
      local key = waitlist_key('queued', queue, priorities[at])
      if total > limit then length = length + call('ZCARD', key) end
      left = left - Skipping.scan(found, key, tonumber(priorities[at]), skipped[queue] or {}, left, cursors)
      if left == 0 then break end
    end
    if left > 0 then
      trusted_for = REMEMBER_FOR
    elseif total > limit then
      trusted_for = math.min(trusted_for, math.max(REMEMBER_FOR, RESCAN_FACTOR * (length - total)))
    end
  end
  return found, trusted_for
end

-- Like `peek_waitlists` for queued jobs, without the tasks that `skip` lists by queue. Returns the ids and the key of each.
function Skipping.peek(worker, queues, limit, skip)
  flush()
  local skipped, cursors = {}, cursors_key(worker)
  for queue, tasks in pairs(skip) do
    skipped[queue] = {}
    for _, task in ipairs(tasks) do skipped[queue][task] = true end
  end
  local found, trusted_for = Skipping.scan_queues(queues, limit, skipped, cursors)
  if now - tonumber(call('HGET', cursors, 'since') or now) > trusted_for then
    call('DEL', cursors)
    found = Skipping.scan_queues(queues, limit, skipped, cursors)
  end
  table.sort(found, function(one, other)
    if one.priority ~= other.priority then return one.priority > other.priority end
    return sorts_before(one, other)
  end)
  local ids, keys = {}, {}
  for number = 1, math.min(limit, #found) do
    ids[number], keys[number] = found[number].head, found[number].key
    waitlists[keys[number]].left = true
  end
  return ids, keys
end
