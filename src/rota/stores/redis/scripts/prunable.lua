-- flags: read-only
-- Count the jobs in final states that are older than an age: [now, ages], each [state, age].

local counts = {}
for number, each in ipairs(input[2]) do
  counts[number] = call('ZCOUNT', finished_key(each[1]), '-inf', exclusive_bound(now - each[2]))
end
return done(pack(counts))
