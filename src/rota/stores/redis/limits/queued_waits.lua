-- flags: read-only
-- Read the first `limit` jobs of a waitlist of queued jobs: [now, waitlist, limit]. Returns [waits, unread_from]. A wait is
-- [task, when its longest wait began]. `unread_from` is the earliest possible due time of the other jobs, or nil without any.

local waitlist, limit = unpack(input, 2, 3)
local ids = call('ZRANGE', base .. ':' .. waitlist, 0, limit - 1)
fetch(ids)
local since, last_due = {}, nil
for _, id in ipairs(ids) do
  local job = load(id)
  if job then
    -- A requeued job keeps the partition that held it.
    local paused_until = job[PARTITION] and call('HGET', partition_key(Partitions.name(job[PARTITION])), 'paused_until')
    local began = math.max(job[DUE], math.min(tonumber(paused_until) or 0, now))
    since[job[TASK]] = math.min(since[job[TASK]] or began, began)
    last_due = job[DUE]
  end
end
local waits = {}
for task, began in pairs(since) do waits[#waits + 1] = {task, began} end
return done(record(waits, #ids == limit and last_due or nil))
