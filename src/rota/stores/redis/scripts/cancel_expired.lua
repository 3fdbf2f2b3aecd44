-- flags: none
-- Cancel up to `limit` waiting jobs that have expired: [now, limit]. Returns how many.

return done(pack(cancel_expired(input[2])))
