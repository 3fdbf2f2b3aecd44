-- flags: skips-transfer-lock
-- Import stored schedules: [now, lock_id, schedules], each [field, text, next run, required layout]. Returns whether the store
-- has this lock.

if call('HGET', TRANSFER_LOCK, 'id') ~= input[2] then return done(pack(false)) end
for _, each in ipairs(input[3]) do
  if each[4] then require_version(each[4]) end
  put_stored(each[1], each[2], each[3])
end
return done(pack(true))
