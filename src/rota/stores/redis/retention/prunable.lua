-- flags: read-only
-- Count the jobs in final states that are older than an age, except halted ones: [now, ages], each [state, age].

local counts = {}
for number, each in ipairs(input[2]) do
  counts[number] = call('ZCOUNT', finished_key(each[1]), '-inf', exclusive_bound(now - each[2]))
  for _, id in ipairs(each[1] == 'failed' and call('SMEMBERS', HALTED) or {}) do
    local finished = tonumber(call('ZSCORE', finished_key('failed'), id))
    if finished and finished < now - each[2] then counts[number] = counts[number] - 1 end
  end
end
return done(pack(counts))
