-- flags: skips-transfer-lock
-- Import schedules from another store: [now, lock_id, schedules]. Returns whether the store has this lock.

if call('HGET', TRANSFER_LOCK, 'id') ~= input[2] then return done(pack(false)) end
for _, schedule in ipairs(input[3]) do call('HSET', SCHEDULES, schedule_field(schedule), pack(schedule)) end
return done(pack(true))
