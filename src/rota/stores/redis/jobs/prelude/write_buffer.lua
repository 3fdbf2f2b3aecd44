-- The buffer for writes to jobs and their indexes. Each command has a high fixed cost, so `flush` sends these writes together.
-- Use numbers as scores but never as members: Redis 7.2 writes 2000000000 as 2e+9.

-- `job_cache` has all packed jobs that were read or written, by id. In it, false means that the job does not exist, and nil
-- that it has not been read. `unsaved` has the packed jobs that are not yet flushed, by id.
local job_cache, unsaved = {}, {}
local adding, removing = {}, {} -- by sorted set: the score and member pairs to add, and the members to remove
local starting, stopping = {}, {} -- by running hash: the id and packed job pairs to add, and the ids to remove
local indexed = {} -- ids of the jobs indexed since the last flush
local waitlists = {} -- waitlists tracked by `waitlist_key`, by key; `left` is set if a job may have been removed

-- Return the table under this key, and create it if it is missing.
local function members_of(sets, key)
  local members = sets[key]
  if not members then
    members = {}
    sets[key] = members
  end
  return members
end

-- `add` and `remove` buffer a change to a sorted set. A flush applies removals before additions.
local function add(key, score, id)
  local members = members_of(adding, key)
  members[#members + 1] = score
  members[#members + 1] = id
end

local function remove(key, id)
  local members = members_of(removing, key)
  members[#members + 1] = id
end

-- Like `add` and `remove`, for a worker's running hash, which stores the whole packed job under its id.
local function add_running(key, id, packed)
  local members = members_of(starting, key)
  members[#members + 1] = id
  members[#members + 1] = packed
end

local function remove_running(key, id)
  local members = members_of(stopping, key)
  members[#members + 1] = id
end

-- Reads and writes of packed jobs that bypass the buffer and the cache. `known_names` belongs to `plain_header`.
local Packed = {known_names = {}}

-- Return the stored jobs with these ids, with false for a missing job, and their keys.
function Packed.read(ids)
  local keys, prefix = {}, job_key('')
  for at = 1, #ids do keys[at] = prefix .. ids[at] end
  local found = #ids > 0 and call('MGET', unpack(keys, 1, math.min(UNPACK_BATCH, #ids))) or {}
  for first = UNPACK_BATCH + 1, #ids, UNPACK_BATCH do
    local page = call('MGET', unpack(keys, first, math.min(first + UNPACK_BATCH - 1, #ids)))
    for at = 1, #page do found[first + at - 1] = page[at] end
  end
  return found, keys
end

-- Write jobs. In `jobs`, keys and packed jobs alternate.
function Packed.write(jobs)
  for at = 1, #jobs, UNPACK_BATCH do call('MSET', unpack(jobs, at, math.min(at + UNPACK_BATCH - 1, #jobs))) end
end

-- Read many jobs into the cache for `load`.
local function fetch(ids)
  for at, packed in ipairs((Packed.read(ids))) do
    if job_cache[ids[at]] == nil then job_cache[ids[at]] = packed end
  end
end

-- Write the buffered changes, so that later commands see them.
local function flush()
  for key, members in pairs(stopping) do call_batched('HDEL', key, members) end
  for key, members in pairs(starting) do call_batched('HSET', key, members) end
  for key, members in pairs(removing) do call_batched('ZREM', key, members) end
  for key, members in pairs(adding) do
    call_batched('ZADD', key, members)
    -- A waitlist that gains a job must be registered, so that claims find it; see `waitlists.lua`.
    local entry = waitlists[key]
    if entry and not entry.registered then
      entry.registered = true
      call('ZADD', base .. ':' .. entry.kind .. ':priorities:' .. entry.name, entry.priority, entry.priority)
      call('SADD', base .. ':' .. entry.kind, entry.name)
    end
  end
  local jobs = {}
  for id, packed in pairs(unsaved) do
    jobs[#jobs + 1] = job_key(id)
    jobs[#jobs + 1] = packed
  end
  Packed.write(jobs)
  unsaved, adding, removing, starting, stopping, indexed = {}, {}, {}, {}, {}, {}
end
