-- flags: skips-transfer-lock
-- Remove the transfer lock if it equals this one: [now, text]. Returns whether it did.

local text = input[2]
local matches = call('HGET', TRANSFER_LOCK, 'text') == text
if matches then call('DEL', TRANSFER_LOCK) end
return done(pack(matches))
