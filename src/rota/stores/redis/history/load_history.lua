-- flags: allocates-memory, skips-transfer-lock
-- Import history from another store: [now, lock_id, ranges, rows]. Returns whether the store has this lock.

local lock_id, ranges, rows = unpack(input, 2, 4)
if call('HGET', TRANSFER_LOCK, 'id') ~= lock_id then return done(pack(false)) end
write_history(ranges, rows)
return done(pack(true))
