-- Searching for jobs.

-- Format a timestamp as an exclusive bound of a score range.
local function exclusive_bound(timestamp) return string.format('(%.0f', timestamp) end

-- Return up to `limit` job ids in order, after the id `start` (nil to begin).
local function ids_after(start, limit) return call('ZRANGEBYLEX', ALL, start and '(' .. start or '-', '+', 'LIMIT', 0, limit) end

-- Return the record of a job's last attempt; empty if it has none.
local function last_attempt(id)
  local packed = call('LRANGE', attempts_key(id), -1, -1)[1]
  return packed and cmsgpack.unpack(packed) or {}
end

-- Whether a job has used an attempt, or waits to retry one of its steps. EXCUSED counts the claims that used no attempt. A
-- step's retry is recorded as a snooze that leaves a REASON.
local function is_attempted(id, job)
  if job[CLAIM] > job[EXCUSED] then return true end
  return job[REASON] and last_attempt(id)[ATTEMPT_OUTCOME] == 'snoozed'
end

-- Return a function that tests a fetched job against a filter. The function takes an id, and returns the job and its packed
-- form if the job matches, else nil. The filter is [states, queue, task, key, worker, attempted], any of which may be nil. Most
-- jobs that do not match are rejected without decoding. With `attempted`, an unfinished job must also pass `is_attempted`.
local function matching(filter)
  local states, queue, task, key, worker, attempted = unpack(filter, 1, 6)
  local needles = {} -- packed values that every matching job contains
  for _, needle in pairs({task = task, queue = queue, worker = worker}) do needles[#needles + 1] = pack(needle) end
  local allowed = set_of(states or {})
  return function(id)
    local packed = job_cache[id]
    if not packed then return nil end
    for _, needle in ipairs(needles) do
      if not packed:find(needle, 1, true) then return nil end
    end
    local job = load(id)
    if states and not allowed[job[STATE]] then return nil end
    if task and job[TASK] ~= task then return nil end
    if queue and job[QUEUE] ~= queue then return nil end
    if key and given_key(job) ~= key then return nil end
    if worker and job[WORKER] ~= worker then return nil end
    if attempted and not (FINAL[job[STATE]] or is_attempted(id, job)) then return nil end
    return job, packed
  end
end

-- Return the task and queue of a packed job, which identify its counter.
local function group_of(packed)
  -- In MessagePack, an array of up to 15 values has a header of one byte, which is below 0xa0. A longer job's header has three.
  local header_length = packed:byte() < 0xa0 and 1 or 3
  local _, task, queue = cmsgpack.unpack_limit(packed, 2, header_length)
  return task, queue
end

-- Count those of these jobs that are in `job_cache`. Returns a packed list of [queue, task, jobs].
local function count_by_group(ids)
  local groups, reply = {}, {}
  for _, id in ipairs(ids) do
    if job_cache[id] then
      local task, queue = group_of(job_cache[id])
      local name = queue .. '\0' .. task
      groups[name] = groups[name] or {queue = queue, task = task, jobs = 0}
      groups[name].jobs = groups[name].jobs + 1
    end
  end
  for _, group in pairs(groups) do reply[#reply + 1] = record(group.queue, group.task, group.jobs) end
  return list(reply)
end

-- Whether a fetched job exists, has a task in the set `tasks`, and is in `queue`. A nil `queue` allows any queue. If `tasks` is
-- nil, every existing job is selected.
local function is_selected(id, tasks, queue)
  if not job_cache[id] then return false end
  if not tasks then return true end
  local own_task, own_queue = group_of(job_cache[id])
  return tasks[own_task] and (not queue or own_queue == queue)
end

-- Return the workers that may have running jobs: registered workers, imported workers, and workers whose record was deleted but
-- who still have a lease.
local function running_workers()
  local workers = call('HKEYS', WORKERS)
  local seen = set_of(workers)
  for _, others in ipairs({call('SMEMBERS', IMPORTED_WORKERS), call('ZRANGE', LEASES, 0, -1)}) do
    for _, worker in ipairs(others) do
      if not seen[worker] then workers[#workers + 1] = worker end
      seen[worker] = true
    end
  end
  return workers
end

-- Return the exception type of a job's last recorded attempt; empty if it has none.
local function last_error_type(id)
  return last_attempt(id)[ATTEMPT_ERROR_TYPE] or ''
end

-- Return the first `length` bytes of a job's reason, extended to the end of a UTF-8 character. A REASON of `true` means that
-- the text is stored out of line.
local function short_reason(id, job, length)
  local reason = text_of(id, job, REASON) or ''
  -- The bytes from 0x80 to 0xbf continue a character.
  while length < #reason and reason:byte(length + 1) >= 0x80 and reason:byte(length + 1) < 0xc0 do length = length + 1 end
  return reason:sub(1, length)
end

-- Like `fetch`, but a value that does not start like a job counts as missing, so that it cannot break a listing.
local function fetch_intact(ids)
  fetch(ids)
  for _, id in ipairs(ids) do
    -- In MessagePack, the bytes 0x90 to 0x9f begin an array of 0 to 15 values, and 0xdc begins a longer array.
    local head = job_cache[id] and job_cache[id]:byte() or 0
    local is_short_array = head >= 0x90 + DUE and head <= 0x9f -- with at least the fields up to DUE
    local is_long_array = head == 0xdc
    if not (is_short_array or is_long_array) then job_cache[id] = false end
  end
end
