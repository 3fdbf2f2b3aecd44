-- Cancel up to `limit` expired jobs, and queue up to `limit` scheduled jobs that are due, earliest first: [now, limit]. Returns
-- the fields of `Promoted`.

local promoted, expired = 0, cancel_expired(input[2])
local due = call('ZRANGEBYSCORE', SCHEDULED, '-inf', now, 'LIMIT', 0, input[2])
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
local function first(key) return tonumber(call('ZRANGE', key, 0, 0, 'WITHSCORES')[2]) or math.huge end
local next_at = math.min(first(SCHEDULED), first(EXPIRING))
return done(record(promoted, next_at < math.huge and math.max(0, next_at - now) or nil, expired))
