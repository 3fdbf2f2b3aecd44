-- flags: read-only
-- Return the current time and every schedule: [now].

return done(array(2) .. pack(now) .. list(call('HVALS', SCHEDULES)))
