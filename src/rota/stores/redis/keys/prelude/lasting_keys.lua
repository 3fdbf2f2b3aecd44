-- Unique keys that outlast their jobs.

local Lasting = {}

-- A sorted set in lexicographic order. Each member is a task, a key, a job id, the creation time and the expiry time, joined by
-- NUL. The expiry time is empty for a key that lasts forever. The key of a request has an empty task, and two more
-- fields: its digest, and the ids of its jobs, joined by spaces.
local LASTING_KEYS = base .. ':lasting_keys'

-- The members that expire, by that time.
local LASTING_EXPIRY = base .. ':lasting_expiry'

-- Return a key's member in LASTING_KEYS, the id of the key's job and the key's expiry time. Returns nil if the key is not
-- stored.
function Lasting.find(task, key)
  local name = task .. '\0' .. key
  -- This range has exactly the members that begin with the name and NUL.
  local member = call('ZRANGEBYLEX', LASTING_KEYS, '[' .. name .. '\0', '(' .. name .. '\1', 'LIMIT', 0, 1)[1]
  if not member then return nil end
  -- After the name come the id, the creation time and the expiry time. In a Lua pattern, %z matches NUL.
  local id, expires_at = member:match('^(%x+)%z%-?%d+%z([^%z]*)', #name + 2)
  return member, id, tonumber(expires_at)
end

-- Return the id of the job that holds a key. An expired key has no holder, unless it names the job `new_id` that is being
-- inserted. An expired key thus still stops a repeated insert of its own job.
function Lasting.holder(task, key, new_id)
  local _, id, expires_at = Lasting.find(task, key)
  if not id then return nil end
  local is_expired = expires_at and expires_at <= now
  if is_expired and id ~= new_id then return nil end
  return id
end

function Lasting.delete(member)
  call('ZREM', LASTING_KEYS, member)
  call('ZREM', LASTING_EXPIRY, member)
end

-- Store a key, in place of any stored key with the same task and name. Only a request has a `digest` and `jobs`.
function Lasting.put(task, key, id, created_at, expires_at, digest, jobs)
  local before = Lasting.find(task, key)
  if before then Lasting.delete(before) end
  local times = string.format('%.0f', created_at) .. '\0' .. (expires_at and string.format('%.0f', expires_at) or '')
  local member = task .. '\0' .. key .. '\0' .. id .. '\0' .. times
  if digest then member = member .. '\0' .. digest .. '\0' .. table.concat(jobs, ' ') end
  call('ZADD', LASTING_KEYS, 0, member)
  if expires_at then call('ZADD', LASTING_EXPIRY, expires_at, member) end
end

-- Fields of what `Lasting.request` returns. The id is that of the request's first job.
local REQUEST_ID, REQUEST_EXPIRES_AT, REQUEST_JOBS = 3, 5, 7

-- Decode the member of a request's key into a list of the arguments of `Lasting.put`. Returns nil for the member of any other
-- key.
function Lasting.request(member)
  local key, id, created_at, expires_at, digest, ids = member:match('^%z(%x+)%z(%x+)%z(%-?%d+)%z(%-?%d+)%z([^%z]*)%z(.*)$')
  if not key then return nil end
  local jobs = {}
  for job in ids:gmatch('%x+') do jobs[#jobs + 1] = job end
  return {'', key, id, tonumber(created_at), tonumber(expires_at), digest, jobs}
end
