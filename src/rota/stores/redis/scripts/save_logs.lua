-- flags: allocates-memory
-- Save the logs of a worker's last claims: [now, worker, logs, max_runs]. A log is [id, claim, attempt, data], and empty data
-- deletes it.

local worker, logs, max_runs = unpack(input, 2, 4)
local ids, saved = {}, {}
for number, log in ipairs(logs) do ids[number] = log[1] end
fetch(ids)
for _, log in ipairs(logs) do
  local id, claim, attempt, data = unpack(log)
  local job, key = load(id), logs_key(id)
  if job and (job[WORKER] or worker) == worker and job[CLAIM] == claim then
    if data == '' then
      call('HDEL', key, claim)
      if call('EXISTS', key) == 0 then call('SREM', LOGGED, id) end
    else
      call('HSET', key, claim, record(claim, attempt, data))
      saved[#saved + 1] = id
    end
    if claim > max_runs then
      local claims = call('HKEYS', key)
      table.sort(claims, function(one, other) return tonumber(one) < tonumber(other) end)
      for at = 1, #claims - max_runs do call('HDEL', key, claims[at]) end
    end
  end
end
call_batched('SADD', LOGGED, saved)
return done(pack(true))
