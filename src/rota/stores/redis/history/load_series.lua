-- flags: allocates-memory, skips-transfer-lock
-- Import history from another store: [now, lock_id, ranges, rows]. Deletes the ranges and writes the rows. Returns whether the
-- store has the transfer lock `lock_id`; if not, nothing changes.

local lock_id, ranges, rows = unpack(input, 2, 4)
if call('HGET', TRANSFER_LOCK, 'id') ~= lock_id then return done(pack(false)) end
write_history(ranges, rows)
return done(pack(true))
