-- flags: none
-- Delete up to `limit` expired lasting keys: [now, limit]. Returns how many.

local members = call('ZRANGEBYSCORE', LASTING_EXPIRY, '-inf', now, 'LIMIT', 0, input[2])
call_batched('ZREM', LASTING_KEYS, members)
call_batched('ZREM', LASTING_EXPIRY, members)
return done(pack(#members))
