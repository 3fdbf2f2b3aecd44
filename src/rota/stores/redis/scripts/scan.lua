-- flags: read-only
-- Examine jobs, newest first: [now, filter, before, scan_count, ids]. Takes the given ids, or else the next `scan_count` ids that
-- sort before `before` (if not nil). Returns the ids examined and those that match the filter.

local filter, before, scan_count, ids = unpack(input, 2, 5)
ids = ids or call('ZREVRANGEBYLEX', ALL, before and '(' .. before or '+', '-', 'LIMIT', 0, scan_count)
local matches, found = matching(filter), {}
fetch(ids)
for _, id in ipairs(ids) do
  if matches(id) then found[#found + 1] = id end
end
return done(record(ids, found))
