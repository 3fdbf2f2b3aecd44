-- flags: none
-- Examine jobs in id order and add each to the indexes that lack it: [now, after, scan_count]. The scan starts after the id
-- `after`, unless that is nil. Ids without a job are removed. Returns the id to continue after, or nil at the end.
--
-- The position is stored in DAMAGE, so that another process can resume. `prelude/repair.lua` describes its fields.

local after, scan_count = input[2], input[3]
local GRACE_LEASE = 60000000 -- the lease given to an unknown worker

-- The number of jobs that were put back into their state index.
local found = 0

-- A worker with a running job must have a lease, unless it was imported and has yet to register.
local function repair_lease(worker)
  if call('ZSCORE', LEASES, worker) or call('SISMEMBER', IMPORTED_WORKERS, worker) == 1 then return end
  call('ZADD', LEASES, now + GRACE_LEASE, worker)
end

-- Add a job to its state index, and to the indexes of turns, versions, expiry times, batches and unique keys where it belongs.
local function repair_job(id, job, packed)
  local key, state = state_index(job), job[STATE]
  if state == 'running' then repair_lease(job[WORKER]) end
  if not is_indexed(id, job) then
    if state == 'running' then
      add_running(key, id, packed)
    else
      add(key, FINAL[state] and job[FINISHED] or job[DUE], id)
    end
    found = found + 1
  end
  if job[FAIR] and (state == 'queued' or state == 'held') then Turns.join(Turns.band(job), job[FAIR], job[DUE], id) end
  if not is_in_waiting_indexes(id, job) then
    -- Only a waiting job gets here. The argument `true` makes `index_version` add the job to its version group.
    if job[TASK_VERSION] then index_version(id, job, true) end
    if job[EXPIRES] then add(EXPIRING, job[EXPIRES], id) end
    if job[BATCH] then add(items_key(job[BATCH], job[CLAIM] - job[EXCUSED]), job[DUE], id) end
  end
  if job[DEBOUNCE_KEY] then add(KEY_INDEX, 0, key_member(job[DEBOUNCE_KEY], id)) end
  if not is_key_indexed(id, job) then
    add(KEY_INDEX, 0, key_member(job[KEY], id))
    if not FINAL[state] and call('HEXISTS', UNIQUE_KEYS, job[TASK] .. '\0' .. job[KEY]) == 0 then acquire_key(id, job) end
  end
end

local ids = ids_after(after, scan_count)
local missing = 0
fetch(ids)
for _, id in ipairs(ids) do
  local job, packed = load(id)
  if job then
    repair_job(id, job, packed)
  else
    remove(ALL, id)
    call('DEL', texts_key(id), attempts_key(id))
    Links.delete_all(id)
    missing = missing + 1
  end
end
flush()
-- The table `waitlists` now has the waitlists of the queued and held jobs that were examined, because `state_index` calls
-- `waitlist_key`, which adds to that table. Register each waitlist again in the sets of priorities and names, which may have
-- been deleted too.
for key, each in pairs(waitlists) do
  if call('EXISTS', key) == 1 then
    call('ZADD', base .. ':' .. each.kind .. ':priorities:' .. each.name, each.priority, each.priority)
    call('SADD', base .. ':' .. each.kind, each.name)
  end
end
if found > 0 then notify() end
if #ids > 0 then
  call('HSET', DAMAGE, 'at', ids[#ids], 'looked', now)
  call('HINCRBY', DAMAGE, 'there so far', #ids - missing)
  call('HINCRBY', DAMAGE, 'gone so far', missing)
  call('HINCRBY', DAMAGE, 'found so far', found)
end
return done(pack(#ids == scan_count and ids[#ids] or nil))
