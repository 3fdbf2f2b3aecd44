-- flags: none
-- Cancel up to `limit` expired jobs, settle up to `limit` links, and queue up to `limit` scheduled jobs that are due, earliest
-- first: [now, limit]. Returns the fields of `Promoted`, and the undelivered messages to log.

local limit = input[2]

local expired = cancel_expired(limit)
local settled, promoted = Settle.run(limit)
flush()

-- Return up to `most` scheduled jobs that are due by this time. Jobs that wait for their parents are due at exactly NEVER, and
-- are left out. Other jobs can be due after NEVER, so a second range is read if the first is empty. Further arguments are
-- options of ZRANGEBYSCORE.
local function scheduled_by(time, most, ...)
  local except_never = string.format('(%.0f', NEVER)
  local found = call('ZRANGEBYSCORE', SCHEDULED, '-inf', time < NEVER and time or except_never, 'LIMIT', 0, most, ...)
  if #found > 0 or time <= NEVER then return found end
  return call('ZRANGEBYSCORE', SCHEDULED, except_never, time, 'LIMIT', 0, most, ...)
end

local due = scheduled_by(now, limit)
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
local function first_score(with_scores) return tonumber(with_scores[2]) or math.huge end
-- 2 ^ 63 is later than any due time.
local next_due = first_score(scheduled_by(2 ^ 63, 1, 'WITHSCORES'))
local next_expiry = first_score(call('ZRANGE', EXPIRING, 0, 0, 'WITHSCORES'))
local next_at = math.min(next_due, next_expiry)
-- If links are left to settle, ask for the next call at once.
if (settled > 0 or has_link_work) and call('EXISTS', LINK_WORK) == 1 then next_at = now end
local next_in = next_at < math.huge and math.max(0, next_at - now) or nil
-- Runs of stored schedules that are over a minute late are ignored.
local run_at = next_stored_run(now - 60000000)
local run_in = run_at and math.max(0, run_at - now)
local undelivered = call('LRANGE', UNDELIVERED, 0, -1)
if #undelivered > 0 then call('DEL', UNDELIVERED) end
return done(array(7) .. pack(promoted, next_in, #expired, settled, run_in) .. list(expired) .. list(undelivered))
