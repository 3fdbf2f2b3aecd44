-- flags: skips-transfer-lock
-- Import lasting keys: [now, lock_id, keys], each [task, key, id, created at, expires at, digest, jobs]. Returns whether the
-- store has the transfer lock `lock_id`; if not, nothing changes.

local lock_id, keys = unpack(input, 2, 3)

if call('HGET', TRANSFER_LOCK, 'id') ~= lock_id then return done(pack(false)) end
for _, key in ipairs(keys) do Lasting.put(unpack(key, 1, 7)) end
return done(pack(true))
