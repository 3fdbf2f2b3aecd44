-- flags: skips-transfer-lock
-- Import schedules from another store: [now, lock_id, schedules]. Returns whether the store has this lock.

local lock_id, schedules = input[2], input[3]
if call('HGET', TRANSFER_LOCK, 'id') ~= lock_id then return done(pack(false)) end
for _, schedule in ipairs(schedules) do call('HSET', SCHEDULES, schedule_field(schedule), pack(schedule)) end
return done(pack(true))
