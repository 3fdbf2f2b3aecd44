-- flags: skips-transfer-lock
-- Import lasting keys: [now, lock_id, keys], each [task, key, id, created at, expires at, digest, jobs].
-- Returns whether the store has this lock.

if call('HGET', TRANSFER_LOCK, 'id') ~= input[2] then return done(pack(false)) end
for _, each in ipairs(input[3]) do Lasting.put(unpack(each, 1, 7)) end
return done(pack(true))
