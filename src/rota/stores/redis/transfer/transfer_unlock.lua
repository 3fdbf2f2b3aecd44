-- flags: skips-transfer-lock
-- Remove the transfer lock if it equals this one: [now, text]. Returns whether it did.

local matches = call('HGET', TRANSFER_LOCK, 'text') == input[2]
if matches then call('DEL', TRANSFER_LOCK) end
return done(pack(matches))
