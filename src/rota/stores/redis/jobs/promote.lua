-- flags: none
-- Cancel up to `limit` expired jobs, settle as many links, and queue as many scheduled jobs that are due, earliest first: [now,
-- limit]. Returns the fields of `Promoted`, and the undelivered messages to log.

local expired = cancel_expired(input[2])
local settled, promoted = Settle.run(input[2])
flush()

-- Return up to `limit` scheduled jobs due by this time, leaving out those that wait for their parents.
local function scheduled_by(time, limit, ...)
  local never = string.format('(%.0f', NEVER)
  local found = call('ZRANGEBYSCORE', SCHEDULED, '-inf', time < NEVER and time or never, 'LIMIT', 0, limit, ...)
  if #found > 0 or time <= NEVER then return found end
  return call('ZRANGEBYSCORE', SCHEDULED, never, time, 'LIMIT', 0, limit, ...)
end

local due = scheduled_by(now, input[2])
fetch(due)
for _, id in ipairs(due) do
  local job = load(id)
  if job and job[STATE] == 'scheduled' then
    unindex_job(id, job)
    job[STATE] = 'queued'
    index_job(id, job)
    save(id, job)
    promoted = promoted + 1
  else
    remove(SCHEDULED, id)
    if not job then drop_missing(id) end
  end
end

flush()
local function score(found) return tonumber(found[2]) or math.huge end
local next_at = math.min(score(scheduled_by(2 ^ 63, 1, 'WITHSCORES')), score(call('ZRANGE', EXPIRING, 0, 0, 'WITHSCORES')))
if (settled > 0 or has_link_work) and call('EXISTS', LINK_WORK) == 1 then next_at = now end
local run_at = next_stored_run(now - 60000000)
local next_in, run_in = next_at < math.huge and math.max(0, next_at - now) or nil, run_at and math.max(0, run_at - now)
local undelivered = call('LRANGE', UNDELIVERED, 0, -1)
if #undelivered > 0 then call('DEL', UNDELIVERED) end
return done(array(7) .. pack(promoted, next_in, #expired, settled, run_in) .. list(expired) .. list(undelivered))
