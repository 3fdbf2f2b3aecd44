-- flags: allocates-memory, skips-transfer-lock
-- Import history from another store: [now, lock_id, ranges, rows]. Returns whether the store has this lock.

if call('HGET', TRANSFER_LOCK, 'id') ~= input[2] then return done(pack(false)) end
write_history(input[3], input[4])
return done(pack(true))
