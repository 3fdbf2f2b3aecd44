-- flags: read-only
-- Count the jobs that recently reached a final state, by queue and worker: [now, state, duration, from, offset, scan_count].
--
-- Examines `scan_count` jobs that finished at or after `from`, skipping the first `offset` of them. If `from` is nil, the scan
-- starts `duration` ago. Returns the `from` and `offset` for the next call (both nil at the end), and the counts as [queue,
-- worker, jobs]. The next `from` is the last finish time, and the next `offset` is the number of examined jobs with that time.

local state, duration, from, offset, scan_count = unpack(input, 2, 6)
local key = finished_key(state)
local start = from and string.format('%.0f', from) or exclusive_bound(now - duration)
local ended = call('ZRANGEBYSCORE', key, start, '+inf', 'WITHSCORES', 'LIMIT', offset, scan_count)
local ids = {}
local last, ties = from, offset -- the last finish time, and how many of the jobs examined have it
for at = 1, #ended, 2 do
  ids[#ids + 1] = ended[at]
  local timestamp = tonumber(ended[at + 1])
  ties = timestamp == last and ties + 1 or 1
  last = timestamp
end
fetch(ids)
local groups, reply = {}, {}
for _, id in ipairs(ids) do
  local job = load(id)
  if job then
    local name = job[QUEUE] .. '\0' .. (job[WORKER] or '')
    local group = groups[name] or {queue = job[QUEUE], worker = job[WORKER], jobs = 0}
    group.jobs = group.jobs + 1
    groups[name] = group
  end
end
for _, group in pairs(groups) do reply[#reply + 1] = record(group.queue, group.worker, group.jobs) end
local more = #ids == scan_count
return done(array(3) .. pack(more and last or nil, more and ties or nil) .. list(reply))
