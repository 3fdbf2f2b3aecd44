-- flags: none
-- Delete the logs whose job is gone, among about `limit` jobs: [now, cursor, limit]. Returns the next cursor and how many jobs
-- lost their logs.

local cursor, limit = input[2], input[3]
local next_cursor, ids = unpack(call('SSCAN', LOGGED, cursor, 'COUNT', limit))
local swept = 0
for _, id in ipairs(ids) do
  if call('EXISTS', job_key(id)) == 0 then
    swept = swept + call('DEL', logs_key(id))
    call('SREM', LOGGED, id)
  end
end
return done(record(next_cursor, swept))
