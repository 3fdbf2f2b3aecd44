-- flags: allocates-memory
-- Advance a declared schedule from `before` to `after`, unless it has changed since it was read, and insert its job: [now,
-- before, after, job]. Returns whether the schedule advanced, and the id of another job that holds the job's unique key, if
-- any.

local before, after, new = unpack(input, 2, 4)
if new_job_collides(new) then
  return redis.error_reply('ERR the job id ' .. new[NEW_ID] .. ' already belongs to a different job, so nothing was enqueued')
end
if not swap_schedule(before, after) then return done(record(false, nil)) end
local taken = add_one(new)
return done(record(true, taken))
