-- flags: read-only
-- Return the next cursor, and those of a page of the halted jobs that other jobs wait behind: [now, cursor].

local SCAN_STEP = 500

local page, found = call('SSCAN', HALTED, input[2], 'COUNT', SCAN_STEP), {}
for _, id in ipairs(page[2]) do
  local job = load(id)
  if job and job[SEQUENCE] and call('ZCARD', Links.sequence_key(job[SEQUENCE])) > 1 then found[#found + 1] = id end
end
return done(record(page[1], found))
