-- flags: read-only
-- Count the jobs enqueued within the last `duration`, by queue: [now, duration, after, scan_count]. Examines the `scan_count`
-- ids that follow the id `after`, which is empty in the first call. Returns the id to continue after (nil at the end) and the
-- counts as [queue, jobs].

local duration, after, scan_count = unpack(input, 2, 4)
if after == '' then
  -- An id begins with its creation time in milliseconds. Start five seconds before the window, to allow for clock skew.
  local created = math.max(0, math.floor((now - duration) / 1000) - 5000)
  -- The twelve hexadecimal digits are formatted in two parts, because `%x` may take only 32 bits.
  after = string.format('%07x%05x', math.floor(created / 2 ^ 20), created % 2 ^ 20)
end
local ids = call('ZRANGEBYLEX', ALL, '(' .. after, '+', 'LIMIT', 0, scan_count)
fetch(ids)
local queues, reply = {}, {}
for _, id in ipairs(ids) do
  local job = load(id)
  if job and job[CREATED] > now - duration then queues[job[QUEUE]] = (queues[job[QUEUE]] or 0) + 1 end
end
for queue, total in pairs(queues) do reply[#reply + 1] = record(queue, total) end
return done(array(2) .. pack(#ids == scan_count and ids[#ids] or nil) .. list(reply))
