-- Claims that leave some tasks to other workers.

local SKIP_STEP, MAX_SKIP_STEP = 20, 1000 -- the extra jobs in the first step of a scan, and the jobs in its largest
local MAX_SKIPPED, MIN_REMEMBERED, REMEMBER_FOR = 2000, 500, 5000000

local Skipping = {}

-- Return the set of queues that have queued jobs of tasks other than these, which are sets by queue.
function Skipping.queues_with_others(skipped)
  local found, counters = {}, call('HKEYS', COUNTS)
  for _, name in ipairs(counters) do
    local queue, task = name:match('^([^%z]*)%z([^%z]*)%zqueued$')
    if queue and not (skipped[queue] and skipped[queue][task]) then found[queue] = true end
  end
  for queue in pairs(count_deltas) do found[queue] = true end -- this script may have requeued jobs there
  return found
end

-- Append the first `limit` jobs of a waitlist that are not of these tasks to `found`. One call passes a bounded number of jobs.
-- The hash `cursors` remembers for a few seconds where a long run of skipped jobs ended, and the next call resumes there.
function Skipping.scan(found, key, priority, tasks, limit, cursors)
  if now - tonumber(call('HGET', cursors, 'since') or now) > REMEMBER_FOR then call('DEL', cursors) end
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
  elseif leading >= MIN_REMEMBERED then
    call('HSET', cursors, key, last, 'since', call('HGET', cursors, 'since') or now)
  end
  return kept
end

-- Like `peek_waitlists` for queued jobs, without the tasks that `skip` lists by queue. Returns the ids and the key of each.
function Skipping.peek(worker, queues, limit, skip)
  flush()
  local skipped, found = {}, {}
  for queue, tasks in pairs(skip) do
    skipped[queue] = {}
    for _, task in ipairs(tasks) do skipped[queue][task] = true end
  end
  local worthwhile = Skipping.queues_with_others(skipped)
  for _, queue in ipairs(queues) do
    local priorities, left = worthwhile[queue] and call('ZRANGE', base .. ':queued:priorities:' .. queue, 0, -1) or {}, limit
    for at = #priorities, 1, -1 do
      local key = waitlist_key('queued', queue, priorities[at])
      left = left - Skipping.scan(found, key, tonumber(priorities[at]), skipped[queue] or {}, left, cursors_key(worker))
      if left == 0 then break end
    end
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
