-- flags: allocates-memory
-- Write one row of the history: [now, [row], is_urgent]. Returns the number of rows in its series.

if input[3] then bypass_memory_limit() end
write_history({}, input[2])
return done(pack(call('ZCARD', history_key(input[2][1][1]))))
