-- flags: allocates-memory
-- Advance a schedule if it is unchanged since it was read, and insert its job: [now, before, after, job]. Returns whether it
-- advanced, and the holder of the job's unique key.

local before, after, new = unpack(input, 2, 4)
if new_job_collides(new) then
  return redis.error_reply('ERR the job id ' .. new[NEW_ID] .. ' already belongs to a different job, so nothing was enqueued')
end
if not swap_schedule(before, after) then return done(record(false, nil)) end
local taken = add_one(new)
return done(record(true, taken))
