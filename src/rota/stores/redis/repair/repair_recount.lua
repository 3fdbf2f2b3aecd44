-- flags: read-only
-- Scan one page of a state index and count its jobs: [now, kind, name, cursor, scan_count, latest]. `kind` is "HSCAN" for a
-- worker's running hash, else "ZSCAN". Jobs that are known to have entered the index after the time `latest` are not counted.
-- Returns the next cursor ("0" at the end) and the counts as [queue, task, jobs].

local kind, name, cursor, scan_count, latest = unpack(input, 2, 6)
local next_cursor, members = unpack(call(kind, base .. ':' .. name, cursor, 'COUNT', scan_count))
local ids = {}
if kind == 'HSCAN' then
  for at = 1, #members, 2 do
    -- A running hash stores the whole job under its id, so `load` can take the job from the cache.
    job_cache[members[at]] = members[at + 1]
    local job = load(members[at])
    if job[CLAIMED] <= latest then ids[#ids + 1] = members[at] end
  end
else
  for at = 1, #members, 2 do
    -- The score is a due time or a finish time. A scheduled job's due time does not show when it entered the index.
    if name == 'scheduled' or tonumber(members[at + 1]) <= latest then ids[#ids + 1] = members[at] end
  end
  fetch(ids)
end
return done(array(2) .. pack(next_cursor) .. count_by_group(ids))
