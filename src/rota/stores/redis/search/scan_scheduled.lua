-- flags: read-only
-- Examine the next `count` scheduled jobs: [now, filter, due, id, count]. They follow the job with this id and due time (nil to
-- start). If that job has moved or is gone, the jobs with its due time are examined again. Returns [due, id, whether it matches
-- the filter] for each job.

local filter, due, id, count = unpack(input, 2, 5)
local from = 0
if id and tonumber(call('ZSCORE', SCHEDULED, id)) == tonumber(due) then
  from = call('ZRANK', SCHEDULED, id) + 1
elseif id then
  from = call('ZCOUNT', SCHEDULED, '-inf', '(' .. due)
end
local ids = call('ZRANGE', SCHEDULED, from, from + count - 1)
local matches, reply = matching(filter), {}
fetch_intact(ids)
for at, each in ipairs(ids) do
  reply[at] = record(call('ZSCORE', SCHEDULED, each), each, matches(each) and true or false)
end
return done(list(reply))
