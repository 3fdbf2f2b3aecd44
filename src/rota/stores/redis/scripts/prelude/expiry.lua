-- Expiry of waiting jobs.

-- Cancel up to `limit` waiting jobs whose expiry time has come, and return how many.
local function cancel_expired(limit)
  local ids, total = call('ZRANGEBYSCORE', EXPIRING, '-inf', now, 'LIMIT', 0, limit), 0
  fetch(ids)
  for _, id in ipairs(ids) do
    local job = load(id)
    if job and job[EXPIRES] and job[STATE] ~= 'running' then
      finish_job(id, job, 'cancelled', 'expired')
      total = total + 1
    else
      remove(EXPIRING, id)
    end
  end
  flush()
  return total
end
