-- Functions that compare the jobs with their indexes and counts. These agree unless keys were deleted or evicted. Repair gets
-- no new features: see `repair/__init__.py`.
--
-- The hash DAMAGE has the state of the repair, in these fields:
--
-- - 'since': when damage was last detected. It is absent if no damage is known.
-- - 'mender' and 'seen': the process that owns the repair, and when it last renewed its ownership.
-- - 'began': when the current repair began.
-- - 'at' and 'looked': the last job id that the repair has examined, and when it did so.
-- - 'there so far', 'gone so far' and 'found so far': the numbers of existing, missing and reindexed jobs up to that id.
-- - 'mended', 'gone' and 'found': when the last repair ended, and its numbers of missing and reindexed jobs.

-- Return the key of the state index that should contain a job.
local function state_index(job)
  local state = job[STATE]
  if state == 'queued' then
    return waitlist_key(state, job[QUEUE], job[PRIORITY])
  elseif state == 'held' then
    return waitlist_key(state, held_waitlist(job), job[PRIORITY])
  elseif state == 'scheduled' then
    return SCHEDULED
  elseif state == 'running' then
    return running_key(job[WORKER])
  end
  return finished_key(state)
end

-- Return whether a job is in its state index.
local function is_indexed(id, job)
  local key = state_index(job)
  if job[STATE] == 'running' then return call('HEXISTS', key, id) == 1 end
  return call('ZSCORE', key, id) ~= false
end

-- Return whether a job's unique key, if it has one, is in KEY_INDEX. The key of an unfinished job must also be in UNIQUE_KEYS.
local function is_key_indexed(id, job)
  if not job[KEY] then return true end
  if not call('ZSCORE', KEY_INDEX, key_member(job[KEY], id)) then return false end
  return FINAL[job[STATE]] or call('HEXISTS', UNIQUE_KEYS, job[TASK] .. '\0' .. job[KEY]) == 1
end

local function is_waiting(job) return job[STATE] ~= 'running' and not FINAL[job[STATE]] end

-- Return the group in VERSION_GROUPS that should contain a job, if any.
local function waiting_version_group(job) return is_waiting(job) and (job[TASK_VERSION] or 1) > 1 and version_group(job) end

-- Return whether a waiting job is in each index that applies to it: by version, by expiry time and by batch.
local function is_in_waiting_indexes(id, job)
  if not is_waiting(job) then return true end
  local group = waiting_version_group(job)
  if group then
    if not call('ZSCORE', version_group_key(group), id) then return false end
    if call('SISMEMBER', VERSION_GROUPS, group) ~= 1 then return false end
  end
  if job[EXPIRES] and not call('ZSCORE', EXPIRING, id) then return false end
  if job[BATCH] and not call('ZSCORE', items_key(job[BATCH], job[CLAIM] - job[EXCUSED]), id) then return false end
  return true
end

-- Return the number of jobs in a waitlist, over all priorities. `kind` is 'queued' or 'held'; see `waitlists.lua`.
local function waitlist_length(kind, name)
  local total = 0
  for _, priority in ipairs(priorities_of(kind, name)) do
    total = total + call('ZCARD', base .. ':' .. kind .. ':' .. priority .. ':' .. name)
  end
  return total
end

-- Return the number of jobs in a state's indexes.
local function count_in_state(state)
  if state == 'scheduled' then return call('ZCARD', SCHEDULED) end
  if FINAL[state] then return call('ZCARD', finished_key(state)) end
  local total = 0
  if state == 'running' then
    for _, worker in ipairs(running_workers()) do total = total + call('HLEN', running_key(worker)) end
  else
    for _, name in ipairs(call('SMEMBERS', base .. ':' .. state)) do total = total + waitlist_length(state, name) end
  end
  return total
end

-- Return the number of permits in use in each partition, counted from the running jobs.
local function permits_in_use()
  local taken = {}
  for _, worker in ipairs(running_workers()) do
    for _, packed in ipairs(call('HVALS', running_key(worker))) do
      -- A plain job's permits are appended after its array; see `base.lua`. The packed job then ends with nine bytes that begin
      -- with PERMITS_MARK, whose first two bytes are 0xd3 and 0. A plain job that ends otherwise has no permits, and need not
      -- be decoded.
      local plain = plain_header(packed)
      local mark, zero = packed:byte(-9, -8)
      if not plain or (mark == 0xd3 and zero == 0) then
        -- The permits of a plain job are the seventh appended value. Other jobs have them in the field PERMITS.
        local job, _, _, _, _, _, _, permits = cmsgpack.unpack(packed)
        for _, permit in ipairs(permits or job[PERMITS] or {}) do
          local partition = Partitions.name(permit)
          taken[partition] = (taken[partition] or 0) + 1
        end
      end
    end
  end
  return taken
end
