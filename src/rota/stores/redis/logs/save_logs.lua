-- flags: allocates-memory
-- Save the logs of a worker's last claims: [now, worker, ids, logs, max_runs]. A log is [claim, attempt, data, jobs], where
-- `jobs` is a count: the log belongs to that many consecutive entries of `ids`, after the entries of the previous log. Empty
-- data deletes the stored log of that claim. A job keeps at most `max_runs` logs.

local worker, ids, logs, max_runs = unpack(input, 2, 5)
local running = call('HMGET', running_key(worker), unpack(ids))
local saved = {}
local last = 0 -- the position in `ids` of the previous log's last job

-- Return the last claim number of the job `ids[number]`, or nil if the job is gone or names another worker. A running plain job
-- need not be decoded.
local function own_claim(number)
  if running[number] then
    local head, claims_before = plain_header(running[number])
    if head then return claims_before + 1 end
  end
  local job = load(ids[number])
  if not job or (job[WORKER] and job[WORKER] ~= worker) then return nil end
  return job[CLAIM]
end

for _, log in ipairs(logs) do
  local claim, attempt, data, jobs = unpack(log)
  local field, stored = '' .. claim, record(claim, attempt, data)
  for number = last + 1, last + jobs do
    if own_claim(number) == claim then
      local id, key = ids[number], logs_key(ids[number])
      if data == '' then
        call('HDEL', key, field)
        if call('EXISTS', key) == 0 then call('SREM', LOGGED, id) end
      else
        call('HSET', key, field, stored)
        saved[#saved + 1] = id
      end
      if claim > max_runs then -- keep only the logs of the last claims
        local claims = call('HKEYS', key)
        table.sort(claims, function(one, other) return tonumber(one) < tonumber(other) end)
        for at = 1, #claims - max_runs do call('HDEL', key, claims[at]) end
      end
    end
  end
  last = last + jobs
end
call_batched('SADD', LOGGED, saved)
return done(pack(true))
