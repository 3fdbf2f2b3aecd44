-- flags: none
-- Expire a registered worker's lease: [now, worker].

local worker = input[2]
-- XX adds no new lease, and LT never extends one.
call('ZADD', LEASES, 'XX', 'LT', now, worker)
return done(pack(nil))
