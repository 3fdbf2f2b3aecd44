-- flags: skips-transfer-lock
-- Import declared schedules from another store: [now, lock_id, schedules]. Returns whether the store has the transfer lock
-- `lock_id`; if not, nothing changes.

local lock_id, schedules = input[2], input[3]
if call('HGET', TRANSFER_LOCK, 'id') ~= lock_id then return done(pack(false)) end
for _, schedule in ipairs(schedules) do call('HSET', SCHEDULES, schedule_field(schedule), pack(schedule)) end
return done(pack(true))
