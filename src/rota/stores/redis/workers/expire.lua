-- flags: none
-- Expire a registered worker's lease: [now, worker].

local worker = input[2]
call('ZADD', LEASES, 'XX', 'LT', now, worker)
return done(pack(nil))
