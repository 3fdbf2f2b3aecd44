-- Move a schedule on that is as it was read, and add the job of its firing: [now, before, after, job]. Answers whether it was,
-- and who holds the job's key. It takes memory.

if not swap_schedule(input[2], input[3]) then return done(record(false, nil)) end
local taken = add_one(input[4])
return done(record(true, taken))
