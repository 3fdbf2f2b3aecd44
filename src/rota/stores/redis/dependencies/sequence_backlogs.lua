-- flags: read-only
-- Return a `SequenceSample` of up to `limit` backlogs: [now, limit].
--
-- No index lists the sequences, so the script finds them through their jobs. It examines up to `limit` jobs of each source
-- below. Every job of a backlog is *blocked*, which means scheduled for NEVER, so the search ends once the sequences that it
-- has found account for all blocked jobs.

local limit = input[2]

local blocked = call('ZCOUNT', SCHEDULED, NEVER, NEVER)
local unexplained = blocked
local backlogs, seen = {}, {}

local function own_due(job) return job[NOT_BEFORE] or job[CREATED] end

local function add_sequence(name)
  local key = Links.sequence_key(name)
  local head_id, next_id = unpack(call('ZRANGE', key, 0, 1))
  local head, next_job = head_id and load(head_id), next_id and load(next_id)
  if head and head[DUE] == NEVER then unexplained = unexplained - 1 end
  if not (head and next_job) then return end
  local jobs = call('ZCARD', key) - 1
  unexplained = unexplained - jobs
  local awaits_release = head[DUE] == NEVER and head[WAITS] == 1
    and call('ZSCORE', LINK_WORK, COUNT .. head_id .. PREDECESSOR_FIELD)
  local due = awaits_release and own_due(head) or math.min(head[DUE], NEVER)
  local described = {canonical_id(head_id), head[QUEUE], head[TASK], head[STATE], head[CLAIM] - head[EXCUSED], due}
  backlogs[#backlogs + 1] = record(described, jobs, next_job[QUEUE], next_job[TASK], own_due(next_job))
end

local function is_over() return unexplained <= 0 or #backlogs == limit end

-- Add the sequences of the jobs whose ids `source` returns. Returns whether all those jobs were examined.
local function examine(source)
  if is_over() then return false end
  local ids = source()
  fetch_intact(ids)
  for _, id in ipairs(ids) do
    if is_over() then return false end
    local job = job_cache[id] and not plain_header(job_cache[id]) and load(id)
    local name = job and job[SEQUENCE]
    if name and not seen[name] then
      seen[name] = true
      add_sequence(name)
    end
  end
  return true
end

-- Append `found` to `ids`, and return whether `ids` is full.
local function fill(ids, found)
  for at = 1, math.min(#found, limit - #ids) do ids[#ids + 1] = found[at] end
  return #ids == limit
end

local function running_jobs()
  local ids = {}
  for _, worker in ipairs(running_workers()) do
    if fill(ids, call('HKEYS', running_key(worker))) then break end
  end
  return ids
end

local function due_jobs()
  local ids = {}
  for _, kind in ipairs({'queued', 'held'}) do
    for _, name in ipairs(call('SMEMBERS', base .. ':' .. kind)) do
      for _, priority in ipairs(priorities_of(kind, name)) do
        local waitlist = base .. ':' .. kind .. ':' .. priority .. ':' .. name
        if fill(ids, call('ZRANGE', waitlist, 0, limit - #ids - 1)) then return ids end
      end
    end
  end
  return ids
end

-- Blocked jobs are ordered by id, and so by age.
local function oldest_blocked_jobs() return call('ZRANGEBYSCORE', SCHEDULED, NEVER, NEVER, 'LIMIT', 0, limit) end

-- One long sequence can fill the oldest jobs. Evenly spaced jobs reach the other long ones, and include the newest job.
local function spaced_blocked_jobs()
  local ids = {}
  local before = call('ZCOUNT', SCHEDULED, '-inf', exclusive_bound(NEVER))
  for number = 1, limit do
    local rank = before + math.ceil(number * blocked / limit) - 1
    ids[number] = call('ZRANGE', SCHEDULED, rank, rank)[1]
  end
  return ids
end

examine(running_jobs)
examine(due_jobs)
local saw_all = examine(oldest_blocked_jobs) and blocked <= limit
if not saw_all then examine(spaced_blocked_jobs) end
return done(array(2) .. list(backlogs) .. pack(not saw_all and unexplained > 0))
