-- flags: read-only
-- Test jobs against a filter: [now, filter, start, scan_count, ids, oldest_first]. Examines the given `ids`, or else the
-- `scan_count` jobs that follow the id `start` (nil to begin). The order is newest first, unless `oldest_first` is set, which
-- must not be combined with `ids`. Returns the ids examined and the ids that match.

local filter, start, scan_count, ids, oldest_first = unpack(input, 2, 6)
if oldest_first then ids = ids_after(start, scan_count) end
ids = ids or call('ZREVRANGEBYLEX', ALL, start and '(' .. start or '+', '-', 'LIMIT', 0, scan_count)
local matches, found = matching(filter), {}
fetch_intact(ids)
for _, id in ipairs(ids) do
  if matches(id) then found[#found + 1] = id end
end
return done(record(ids, found))
