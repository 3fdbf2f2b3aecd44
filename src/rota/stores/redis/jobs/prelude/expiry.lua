-- Expiry of waiting jobs.

-- Cancel up to `limit` waiting jobs whose expiry time has come, and return the packed queue and task of each.
local function cancel_expired(limit)
  local ids = call('ZRANGEBYSCORE', EXPIRING, '-inf', now, 'LIMIT', 0, limit)
  local expired = {}
  fetch(ids)
  for _, id in ipairs(ids) do
    local job = load(id)
    if job and job[EXPIRES] and job[STATE] ~= 'running' then
      finish_job(id, job, 'cancelled', 'expired')
      expired[#expired + 1] = record(job[QUEUE], job[TASK])
    else
      remove(EXPIRING, id)
    end
  end
  flush()
  return expired
end
