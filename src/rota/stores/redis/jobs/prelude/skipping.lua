-- Claims that step over the jobs of some tasks: those that are paused, blocked or left to other workers.
--
-- A *span* is a series of consecutive skipped jobs in a sorted set. Spans are remembered in a hash, so that a claim can jump
-- over a backlog. A remembered span whose length has changed is read again. Spans nest in levels as in a skip list, so only the
-- jobs near the change are read. From level 1 up, each level has longer spans, and a span ends at the member at which the next
-- span begins. Level 0 is special: its span is a whole series of skipped jobs.
--
-- A field of the hash is a span's level and first member, and its value is the span's last member and length. The age of the
-- spans is measured from the time in the hash's field 'since'.
--
-- If one job leaves a span and another joins it, the length hides the change, and the new job is missed. Spans are therefore
-- forgotten in two cases. If a claim finds fewer jobs than the counters promise, the spans are forgotten at once. If there are
-- enough other jobs to claim, a missed job only runs out of order, and the spans are forgotten after some time.

-- A script takes about MAX_SKIPPED steps at most. A series is remembered as a whole only if it took MIN_REMEMBERED steps or
-- more.
local MAX_SKIPPED, MIN_REMEMBERED = 2000, 8
-- A span of level 1 has FIRST_LEVEL_STEP jobs on average. The spans of each further level are LEVEL_FACTOR times as long.
local FIRST_LEVEL_STEP, LEVEL_FACTOR = 16, 4
-- Spans are old after RESCAN_FACTOR microseconds for each job in the sorted set, but not before REMEMBER_FOR microseconds.
local REMEMBER_FOR, RESCAN_FACTOR = 5000000, 1000
local SPANS_TIMEOUT = 600000000 -- unused spans are pruned after this long

local SPANS_IN_USE = base .. ':spans' -- the keys of the spans, by their last use

-- A step moves over one job or one span. `unfinished` is set when the script has used up its MAX_SKIPPED steps. The spans let
-- the next script continue where this one stopped.
local Skipping = {steps = 0, unfinished = false}

-- Return a filter for this list of tasks: `tasks` is the list as a set, and `name` is a digest that is the same for all workers
-- that skip these tasks.
function Skipping.filter(list_of_tasks)
  local tasks = {}
  for _, task in ipairs(list_of_tasks) do tasks[task] = true end
  table.sort(list_of_tasks)
  return {tasks = tasks, name = redis.sha1hex(table.concat(list_of_tasks, '\0'))}
end

-- Record which tasks a worker skips in any queue, and return whether they have changed.
function Skipping.record_tasks(worker, skip)
  if not skip then return call('HDEL', skipping_key(worker), 'tasks') == 1 end
  local all, seen = {}, {}
  for _, tasks in pairs(skip) do
    for _, task in ipairs(tasks) do
      if not seen[task] then all[#all + 1] = task end
      seen[task] = true
    end
  end
  local name = Skipping.filter(all).name
  if call('HGET', skipping_key(worker), 'tasks') == name then return false end
  call('HSET', skipping_key(worker), 'tasks', name)
  return true
end

-- Return whether the filter skips a member of a sorted set. The last 32 characters of a member are its job's id.
function Skipping.skips(filter, member)
  if not next(filter.tasks) then return false end
  local id = member:sub(-32)
  if job_cache[id] == nil then fetch({id}) end
  return job_cache[id] and filter.tasks[(group_of(job_cache[id]))]
end

function Skipping.spans_key(key, filter) return base .. ':spans:' .. filter.name .. key:sub(#base + 1) end

-- Forget the spans of a sorted set if they are old. A larger set costs more to scan again, so its spans are kept longer.
function Skipping.forget_old(key, filter)
  if not next(filter.tasks) then return end
  local spans = Skipping.spans_key(key, filter)
  local since = call('HGET', spans, 'since')
  if since and math.abs(now - since) > math.max(REMEMBER_FOR, RESCAN_FACTOR * call('ZCARD', key)) then call('DEL', spans) end
end

-- Delete the unused spans of up to `limit` sorted sets.
function Skipping.prune(limit)
  for _, spans in ipairs(call('ZRANGEBYSCORE', SPANS_IN_USE, '-inf', exclusive_bound(now - SPANS_TIMEOUT), 'LIMIT', 0, limit)) do
    call('DEL', spans)
    call('ZREM', SPANS_IN_USE, spans)
  end
end

-- Return the number of levels at which a member ends one span and begins the next. The number comes from a hash of the member,
-- so every script picks the same boundaries.
function Skipping.height(member)
  local hash = tonumber(redis.sha1hex(member):sub(1, 6), 16) + 1 -- never 0, which every length divides
  local height, length = 0, FIRST_LEVEL_STEP
  while hash % length == 0 do
    height = height + 1
    length = length * LEVEL_FACTOR
  end
  return height
end

-- Step over the skipped jobs of a sorted set, starting at the skipped member `first`. Returns the first member that is not
-- skipped, and its rank. The member is nil at the end of the set. The member and the rank are both nil if the script has used
-- up its steps.
-- In this function, an *entry* is a table of a `member` and its `rank`.
function Skipping.pass(key, filter, first)
  local spans = Skipping.spans_key(key, filter)
  local function remember(level, from, to)
    call('HSET', spans, level .. ':' .. from.member, cmsgpack.pack(to.member, to.rank - from.rank))
    if call('HEXISTS', spans, 'since') == 0 then call('HSET', spans, 'since', now) end
  end
  -- Return the last entry of the remembered span that starts at `from`, unless the span's length has changed.
  local function end_of_span(level, from)
    local span = call('HGET', spans, level .. ':' .. from.member)
    if not span then return nil end
    local member, length = cmsgpack.unpack(span)
    if call('ZRANK', key, member) == from.rank + length then return {member = member, rank = from.rank + length} end
  end
  local open = {} -- by level, the start of a span that is not yet remembered
  -- Return the end of the longest valid span that starts at this entry, or else the next entry. Remembers the spans that end here.
  local function step_from(entry)
    local height = Skipping.height(entry.member)
    for level = 1, height do
      if open[level] then remember(level, open[level], entry) end
      open[level] = nil
    end
    for level = height, 1, -1 do
      local last = end_of_span(level, entry)
      if last then return last end
      open[level] = entry
    end
    return {member = call('ZRANGE', key, entry.rank + 1, entry.rank + 1)[1], rank = entry.rank + 1}
  end
  local start = {member = first, rank = call('ZRANK', key, first)}
  local entry = end_of_span(0, start) or start
  local steps, last = 0, nil
  while entry.member and Skipping.skips(filter, entry.member) do
    if steps >= MIN_REMEMBERED and Skipping.steps + steps >= MAX_SKIPPED then
      Skipping.unfinished = true
      call('HSET', spans, 'since', now) -- the next script needs these spans, so they must not count as old
      entry = {}
      break
    end
    last = entry
    entry = step_from(entry)
    steps = steps + 1
  end
  Skipping.steps = Skipping.steps + steps
  if steps >= MIN_REMEMBERED then
    -- Other workers may take the skipped jobs, which leaves useless spans behind. Start afresh if there are far more spans than
    -- jobs.
    if call('HLEN', spans) > LEVEL_FACTOR * call('ZCARD', key) then call('DEL', spans) end
    remember(0, start, last)
  end
  if call('EXISTS', spans) == 1 then call('ZADD', SPANS_IN_USE, now, spans) end
  return entry.member, entry.rank
end

-- Return, by queue, the number of queued jobs that the queue's filter does not skip. This includes the buffered changes.
function Skipping.count_others(filters)
  local totals = {}
  local function add_up(queue, task, jobs)
    if filters[queue] and not filters[queue].tasks[task] then totals[queue] = (totals[queue] or 0) + jobs end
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

-- Append to `found` the first `limit` jobs of a waitlist that the filter does not skip, and return how many were appended. Each
-- is a table with the job's id as `head`, which is the form that `sorts_before` compares.
function Skipping.scan(found, key, priority, filter, limit)
  local kept, rank = 0, 0
  -- `rank` is the position of the next job to examine. It becomes nil when the script has used up its steps.
  while rank and kept < limit do
    local from = rank
    local page = call('ZRANGE', key, from, from + limit - kept - 1, 'WITHSCORES')
    if #page == 0 then break end
    local ids = {}
    for at = 1, #page, 2 do ids[#ids + 1] = page[at] end
    if from == 0 then fetch(ids) end
    while rank and rank < from + #ids do
      local number = rank - from + 1
      if Skipping.skips(filter, ids[number]) then
        rank = select(2, Skipping.pass(key, filter, ids[number]))
      else
        found[#found + 1] = {head = ids[number], due = tonumber(page[2 * number]), priority = priority, key = key}
        kept, rank = kept + 1, rank + 1
      end
    end
  end
  return kept
end

-- Return up to `limit` jobs of each queue that are not skipped. Also return the keys of the doubtful spans. A queue's spans are
-- *doubtful* if the scan found fewer jobs in the queue than the job counters promise.
function Skipping.scan_queues(queues, limit, filters)
  local others = Skipping.count_others(filters)
  local found, doubtful = {}, {}
  for _, queue in ipairs(queues) do
    local total, filter = others[queue] or 0, filters[queue]
    local left = math.min(limit, total)
    local priorities = left > 0 and call('ZREVRANGE', base .. ':queued:priorities:' .. queue, 0, -1) or {}
    for _, priority in ipairs(priorities) do
      local key = waitlist_key('queued', queue, priority)
      -- With more than enough jobs to claim, a missed job causes no shortfall, so only the age of the spans corrects it.
      if total > limit then Skipping.forget_old(key, filter) end
      left = left - Skipping.scan(found, key, tonumber(priority), filter, left)
      if left == 0 then break end
    end
    if left > 0 then
      for _, priority in ipairs(priorities) do
        doubtful[#doubtful + 1] = Skipping.spans_key(waitlist_key('queued', queue, priority), filter)
      end
    end
  end
  return found, doubtful
end

-- Like `peek_waitlists` for queued jobs, without the tasks that `skip` lists by queue. Returns the ids, and a parallel list of
-- the keys of their waitlists.
function Skipping.peek(worker, queues, limit, skip)
  flush()
  local filters = {}
  for _, queue in ipairs(queues) do filters[queue] = Skipping.filter(skip[queue] or {}) end
  local found, doubtful = Skipping.scan_queues(queues, limit, filters)
  -- Doubtful spans are deleted, and the queues are scanned again. If jobs are still missing then, a counter may be damaged. The
  -- worker's 'rescanned_at' records that time, and the worker starts no further rescan for REMEMBER_FOR. A damaged counter thus
  -- does not cause one rescan after another. An unfinished scan starts no rescan either, and restarts that interval.
  local own = skipping_key(worker)
  local rescanned_at = call('HGET', own, 'rescanned_at')
  if Skipping.unfinished then
    if rescanned_at then call('HSET', own, 'rescanned_at', now) end
  elseif #doubtful > 0 and (not rescanned_at or math.abs(now - rescanned_at) > REMEMBER_FOR) then
    for _, spans in ipairs(doubtful) do call('DEL', spans) end
    found, doubtful = Skipping.scan_queues(queues, limit, filters)
    if #doubtful > 0 then call('HSET', own, 'rescanned_at', now) end
  end
  if Skipping.unfinished then notify() end -- so that the worker claims again
  table.sort(found, function(one, other)
    if one.priority ~= other.priority then return one.priority > other.priority end
    return sorts_before(one, other)
  end)
  local ids, keys = {}, {}
  for number = 1, math.min(limit, #found) do
    ids[number], keys[number] = found[number].head, found[number].key
    -- The caller removes the job, so `done` must check whether the waitlist is empty.
    waitlists[keys[number]].left = true
  end
  return ids, keys
end
