-- A step along something that finds jobs, which has no others from then on: [now, kind, name, cursor, look]. The kind is "HSCAN"
-- where it is a hash, else "ZSCAN". A job that nothing else told of is one of all from now on. Answers the cursor to go on with,
-- "0" at the end.

local kind, name, cursor, look = unpack(input, 2, 5)
local key = base .. ':' .. name
local worker = name:match('^running:(.*)$')

local function id_of(member, value)
  if key == KEYED then return member:match('(%Z*)$') end
  return key == KEYS_HELD and value or member
end

-- Whether it is to find this job.
local function is_right(id, member, job)
  if key == KEYED then return job[KEY] and keyed(job[KEY], id) == member end
  if key == KEYS_HELD then return job[KEY] and not FINAL[job[STATE]] and job[TASK] .. '\0' .. job[KEY] == member end
  return home(job) == key
end

local function take_out(id, member, job)
  if not job then call('DEL', texts_key(id), attempts_key(id)) end
  if worker then
    if not job then vanish(worker, id) end
    stop(key, id)
  elseif key == KEYS_HELD then
    call('HDEL', key, member)
  else
    remove(key, member)
  end
end

local scanned = call(kind, key, cursor, 'COUNT', look)
local members, ids = scanned[2], {}
for at = 1, #members, 2 do ids[#ids + 1] = id_of(members[at], members[at + 1]) end
fetch(ids)
for number, id in ipairs(ids) do
  local member, job = members[2 * number - 1], load(id)
  if not (job and is_right(id, member, job)) then
    take_out(id, member, job)
  elseif not call('ZSCORE', ALL, id) then
    add(ALL, 0, id)
  end
end
return done(pack(scanned[1]))
