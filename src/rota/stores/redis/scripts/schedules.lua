-- The moment, and every schedule: [now]. It only reads.

return done(array(2) .. pack(now) .. list(call('HVALS', SCHEDULES)))
