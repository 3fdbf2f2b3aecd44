-- flags: read-only
-- Scan one page of the halted jobs: [now, cursor]. Returns the next cursor, and the jobs of the page that have other jobs
-- waiting behind them in their sequence.

local SCAN_STEP = 500

local cursor = input[2]

local next_cursor, ids = unpack(call('SSCAN', HALTED, cursor, 'COUNT', SCAN_STEP))
local found = {}
for _, id in ipairs(ids) do
  local job = load(id)
  if job and job[SEQUENCE] and call('ZCARD', Links.sequence_key(job[SEQUENCE])) > 1 then found[#found + 1] = id end
end
return done(record(next_cursor, found))
