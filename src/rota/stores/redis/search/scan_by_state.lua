-- flags: read-only
-- Scan one page of state indexes, in no particular order: [now, filter, kind, keys, at, cursor, before, floor]. `kind` is
-- "HSCAN" for hashes, else "ZSCAN". The scan continues in key number `at` from `cursor`. Returns the next key number (nil at
-- the end), the next cursor, and the matching ids between `floor` and `before`, either of which may be nil.

local SCAN_STEP = 500

local filter, kind, keys, at, cursor, before, floor = unpack(input, 2, 8)
local _, queue, task, _, worker = unpack(filter, 1, 5)
local scanned_count, ids = 0, {}
repeat
  local next_cursor, members = unpack(call(kind, base .. ':' .. keys[at], cursor, 'COUNT', SCAN_STEP))
  for number = 1, #members, 2 do
    local id = members[number]
    if (not before or id < before) and (not floor or id > floor) then ids[#ids + 1] = id end
  end
  scanned_count = scanned_count + #members / 2 + 1 -- an empty page counts too, so that the loop is bounded
  cursor = next_cursor
  if cursor == '0' then at = at + 1 end
until scanned_count >= SCAN_STEP or at > #keys

local found = ids
-- The index implies the state, so the jobs are read only if the filter tests more than that.
if queue or task or worker then
  local matches = matching(filter)
  found = {}
  fetch(ids)
  for _, id in ipairs(ids) do
    if matches(id) then found[#found + 1] = id end
  end
end
return done(record(at <= #keys and at or nil, cursor, found))
