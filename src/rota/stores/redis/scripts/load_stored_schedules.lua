-- flags: skips-transfer-lock
-- Import stored schedules: [now, lock_id, schedules], each [field, text, next run]. Returns whether the store has this lock.

if call('HGET', TRANSFER_LOCK, 'id') ~= input[2] then return done(pack(false)) end
for _, each in ipairs(input[3]) do put_stored(each[1], each[2], each[3]) end
return done(pack(true))
