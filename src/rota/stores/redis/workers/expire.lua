-- flags: none
-- Expire a registered worker's lease: [now, worker].

call('ZADD', LEASES, 'XX', 'LT', now, input[2])
return done(pack(nil))
