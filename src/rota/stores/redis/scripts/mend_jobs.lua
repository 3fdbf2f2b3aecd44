-- Look at jobs in the order of their ids, and have each found by what is to find it: [now, after, look], of those whose ids sort
-- after `after`, where that is not nil. Ids without a job are forgotten. How far it came is noted, so that another may go on.
-- Answers the id to go on behind, nil at the end.

local after, look = input[2], input[3]
local LOST = 60000000 -- how long a worker is waited for of which nothing is known

local found = 0

-- A worker that has a job has a lease, save one that is to join yet.
local function see_to_lease(worker)
  if call('ZSCORE', LEASES, worker) or call('SISMEMBER', STRANGERS, worker) == 1 then return end
  call('ZADD', LEASES, now + LOST, worker)
end

local function see_to(id, job, packed)
  local key, state = home(job), job[STATE]
  if state == 'running' then see_to_lease(job[WORKER]) end
  if not is_at_home(id, job) then
    if state == 'running' then
      start(key, id, packed)
    else
      add(key, FINAL[state] and job[FINISHED] or job[DUE], id)
    end
    found = found + 1
  end
  if not is_keyed(id, job) then
    add(KEYED, 0, keyed(job[KEY], id))
    if not FINAL[state] and call('HEXISTS', KEYS_HELD, job[TASK] .. '\0' .. job[KEY]) == 0 then hold_key(id, job) end
  end
end

local ids = call('ZRANGEBYLEX', ALL, after and '(' .. after or '-', '+', 'LIMIT', 0, look)
local gone = 0
fetch(ids)
for _, id in ipairs(ids) do
  local job, packed = load(id)
  if job then
    see_to(id, job, packed)
  else
    remove(ALL, id)
    call('DEL', texts_key(id), attempts_key(id))
    gone = gone + 1
  end
end
settle()
for key, each in pairs(lines) do
  if call('EXISTS', key) == 1 then
    call('ZADD', base .. ':' .. each.kind .. ':priorities:' .. each.name, each.priority, each.priority)
    call('SADD', base .. ':' .. each.kind, each.name)
  end
end
if found > 0 then ring() end
if #ids > 0 then
  call('HSET', DAMAGE, 'at', ids[#ids], 'looked', now)
  call('HINCRBY', DAMAGE, 'there so far', #ids - gone)
  call('HINCRBY', DAMAGE, 'gone so far', gone)
  call('HINCRBY', DAMAGE, 'found so far', found)
end
return done(pack(#ids == look and ids[#ids] or nil))
