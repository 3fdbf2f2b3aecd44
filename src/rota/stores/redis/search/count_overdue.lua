-- flags: read-only
-- Count one page of the scheduled jobs that are due: [now, offset, scan_count]. Returns how many are due in all, and rows of
-- [queue, task, jobs].

local offset, scan_count = input[2], input[3]
local total = call('ZCOUNT', SCHEDULED, '-inf', now)
local last = math.min(total, offset + scan_count) - 1
local ids = last >= offset and call('ZRANGE', SCHEDULED, offset, last) or {}
local groups, reply = {}, {}
fetch_intact(ids)
for _, id in ipairs(ids) do
  if job_cache[id] then
    local task, queue = group_of(job_cache[id])
    local name = queue .. '\0' .. task
    groups[name] = groups[name] or {queue = queue, task = task, jobs = 0}
    groups[name].jobs = groups[name].jobs + 1
  end
end
for _, group in pairs(groups) do reply[#reply + 1] = record(group.queue, group.task, group.jobs) end
return done(array(2) .. pack(total) .. list(reply))
