-- flags: read-only
-- Return the current time, and the declared and the stored schedule under one field: [now, field].

local field = input[2]
local declared = call('HGET', SCHEDULES, field) or NIL -- stored packed
local stored = call('HGET', STORED, field) or nil
return done(array(3) .. pack(now) .. declared .. pack(stored))
