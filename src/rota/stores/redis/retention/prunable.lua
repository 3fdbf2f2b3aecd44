-- flags: read-only
-- Count the jobs in final states that are older than an age, except halted ones: [now, ages], each [state, age].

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
