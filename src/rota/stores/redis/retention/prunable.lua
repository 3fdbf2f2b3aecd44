-- flags: read-only
-- For each [state, age] in `ages`, count the jobs that reached that final state more than `age` ago: [now, ages]. Halted jobs
-- are not counted.

local ages = input[2]
local counts = {}
for number, each in ipairs(ages) do
  local state, age = unpack(each)
  local cutoff = now - age
  counts[number] = call('ZCOUNT', finished_key(state), '-inf', exclusive_bound(cutoff))
  if state == 'failed' then
    for _, id in ipairs(call('SMEMBERS', HALTED)) do
      local finished = tonumber(call('ZSCORE', finished_key('failed'), id))
      if finished and finished < cutoff then counts[number] = counts[number] - 1 end
    end
  end
end
return done(pack(counts))
