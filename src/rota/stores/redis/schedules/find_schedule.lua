-- flags: read-only
-- Return the current time, and the declared and the stored schedule under one field: [now, field].

return done(array(3) .. pack(now) .. (call('HGET', SCHEDULES, input[2]) or NIL) .. pack(call('HGET', STORED, input[2]) or nil))
