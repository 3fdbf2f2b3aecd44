-- flags: read-only
-- Find the newest jobs that match a filter through the state indexes: [now, filter, before, limit, max_ids, groups, max_bytes,
-- preview_bytes].
--
-- The job counters show which states have matching jobs. The indexes of all those states are read in this one call, so a job
-- cannot be missed by changing state. `groups` is the most counters that the script may read, and `max_ids` is the most ids
-- that it may read from the indexes. The script gives up if there are more of either.
--
-- Returns four values:
-- - the jobs, or nil if the script gave up
-- - whether `max_bytes` truncated the list of jobs
-- - how many jobs may match, ignoring the filter's key and worker
-- - the number of ids in the indexes
-- The last two values are nil if there were too many counters. They are 0 in a search for one worker's running jobs.

local FETCH_BATCH = 100

local filter, before, limit, max_ids, groups, max_bytes, preview_bytes = unpack(input, 2, 8)
local states, queue, task, _, worker = unpack(filter, 1, 5)
-- `matched` and `size` are the last two values of the reply. `requested` has an entry for each state that the filter allows.
local matched, size, requested = 0, 0, {}
for _, state in ipairs(states or {'scheduled', 'queued', 'held', 'running', 'succeeded', 'failed', 'cancelled'}) do
  requested[state] = {}
end

-- For each requested state, count the jobs of the filter's queue and task (`entry.matching`) and all jobs in the indexes that
-- would be read (`entry.size`). Then add up both numbers, in `matched` and `size`, over the states that have matching jobs.
local function sum_counters()
  local numbers = call('HGETALL', COUNTS)
  for at = 1, #numbers, 2 do
    -- A counter's name is queue, task and state, joined by NUL (`%z`).
    local each_queue, each_task, state = numbers[at]:match('^(%Z*)%z(%Z*)%z(%Z*)$')
    local number, entry = tonumber(numbers[at + 1]), requested[state]
    if entry then
      local in_queue = not queue or each_queue == queue
      -- Only the queued jobs are read queue by queue.
      if state ~= 'queued' or in_queue then entry.size = (entry.size or 0) + number end
      if in_queue and (not task or each_task == task) then
        entry.matching = (entry.matching or 0) + number
      end
    end
  end
  for _, entry in pairs(requested) do
    if entry.matching then matched, size = matched + entry.matching, size + entry.size end
  end
end

local ids = {}

local function take(found)
  for _, id in ipairs(found) do ids[#ids + 1] = id end
end

local function take_waitlists(kind, names)
  for _, name in ipairs(names) do
    for _, priority in ipairs(priorities_of(kind, name)) do
      take(call('ZRANGE', base .. ':' .. kind .. ':' .. priority .. ':' .. name, 0, -1))
    end
  end
end

local function take_state(state)
  if state == 'queued' then
    take_waitlists(state, queue and {queue} or call('SMEMBERS', base .. ':queued'))
  elseif state == 'held' then
    take_waitlists(state, call('SMEMBERS', base .. ':held'))
  elseif state == 'running' then
    for _, each in ipairs(running_workers()) do take(call('HKEYS', running_key(each))) end
  else
    take(call('ZRANGE', state == 'scheduled' and SCHEDULED or finished_key(state), 0, -1))
  end
end

-- One worker's running jobs are in a single hash, so that search needs no counters.
if worker and states and #states == 1 and states[1] == 'running' then
  take(call('HKEYS', running_key(worker)))
elseif call('HLEN', COUNTS) > groups then
  return done(record(nil, false, nil, nil))
else
  sum_counters()
  if size > max_ids then return done(record(nil, false, matched, size)) end
  for state, entry in pairs(requested) do
    if entry.matching then take_state(state) end
  end
end

table.sort(ids, function(one, other) return one > other end)
local matches = matching(filter) -- a function that returns a job if it matches the filter
local reply, bytes = {}, 0
for first = 1, #ids, FETCH_BATCH do
  local batch = {unpack(ids, first, math.min(first + FETCH_BATCH - 1, #ids))}
  fetch(batch)
  for _, id in ipairs(batch) do
    if #reply == limit or bytes > max_bytes then break end
    if not before or id < before then
      local job, packed = matches(id)
      if job then
        reply[#reply + 1] = job_reply(id, job, packed, preview_bytes)
        bytes = bytes + #reply[#reply]
      end
    end
  end
end
return done(array(4) .. list(reply) .. pack(bytes > max_bytes, matched, size))
