-- flags: read-only
-- Count one page of the scheduled jobs that are due: [now, offset, scan_count]. Returns how many are due in all, and rows of
-- [queue, task, jobs].

local offset, scan_count = input[2], input[3]
local total = call('ZCOUNT', SCHEDULED, '-inf', now)
local last = math.min(total, offset + scan_count) - 1
local ids = last >= offset and call('ZRANGE', SCHEDULED, offset, last) or {}
fetch_intact(ids)
return done(array(2) .. pack(total) .. count_by_group(ids))
