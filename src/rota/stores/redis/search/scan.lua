-- flags: read-only
-- Examine jobs: [now, filter, start, scan_count, ids, oldest_first]. Takes the given ids, or else the next `scan_count` ids
-- after `start` (if not nil) in that direction. Returns the ids examined and those that match the filter.

local filter, start, scan_count, ids, oldest_first = unpack(input, 2, 6)
if oldest_first then ids = call('ZRANGEBYLEX', ALL, start and '(' .. start or '-', '+', 'LIMIT', 0, scan_count) end
ids = ids or call('ZREVRANGEBYLEX', ALL, start and '(' .. start or '+', '-', 'LIMIT', 0, scan_count)
local matches, found = matching(filter), {}
fetch_intact(ids)
for _, id in ipairs(ids) do
  if matches(id) then found[#found + 1] = id end
end
return done(record(ids, found))
