-- flags: allocates-memory
-- Write one row of the history: [now, [row]]. Returns the number of rows in its series.

write_history({}, input[2])
return done(pack(call('ZCARD', history_key(input[2][1][1]))))
