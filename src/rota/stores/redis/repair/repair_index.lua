-- flags: none
-- Scan one page of an index and remove stale entries: [now, kind, name, cursor, scan_count]. `kind` is "HSCAN" for a hash, else
-- "ZSCAN". A job that is missing from the set of all jobs is added to it. Returns the next cursor, "0" at the end.

local kind, name, cursor, scan_count = unpack(input, 2, 5)
local key = base .. ':' .. name
-- `worker` is set only if the index is a worker's running hash, and `group` only if it is a version group.
local worker, group = name:match('^running:(.*)$'), name:match('^version_group:(.*)$')

-- Return the job id of an entry. In KEY_INDEX it follows the member's last NUL, and in UNIQUE_KEYS it is the field's value. In
-- any other index the member is the id.
local function id_of(member, value)
  if key == KEY_INDEX then return member:match('(%Z*)$') end
  return key == UNIQUE_KEYS and value or member
end

-- Return whether this job belongs in the index.
local function belongs(id, member, job)
  if key == KEY_INDEX then return given_key(job) and key_member(given_key(job), id) == member end
  if key == UNIQUE_KEYS then return job[KEY] and not FINAL[job[STATE]] and job[TASK] .. '\0' .. job[KEY] == member end
  if group then return waiting_version_group(job) == group end
  return state_index(job) == key
end

local function remove_entry(id, member, job)
  if not job then call('DEL', texts_key(id), attempts_key(id)) end
  if worker then
    if not job then drop_missing_running(worker, id) end
    remove_running(key, id)
  elseif key == UNIQUE_KEYS then
    call('HDEL', key, member)
  else
    remove(key, member)
  end
end

-- `members` is a flat list in which each member is followed by its score or value.
local next_cursor, members = unpack(call(kind, key, cursor, 'COUNT', scan_count))
local ids = {}
for at = 1, #members, 2 do ids[#ids + 1] = id_of(members[at], members[at + 1]) end
fetch(ids)
for number, id in ipairs(ids) do
  local member, job = members[2 * number - 1], load(id)
  if not (job and belongs(id, member, job)) then
    remove_entry(id, member, job)
  elseif not call('ZSCORE', ALL, id) then
    add(ALL, 0, id)
  end
end
if group then
  flush()
  if call('EXISTS', key) == 0 then call('SREM', VERSION_GROUPS, group) end
end
return done(pack(next_cursor))
