-- flags: allocates-memory
-- Write one row of the history: [now, [row], is_urgent]. An urgent row is written even at the server's memory limit. Returns
-- the number of rows in the row's series.

local rows, is_urgent = input[2], input[3]
local series = unpack(rows[1])
if is_urgent then bypass_memory_limit() end
write_history({}, rows)
return done(pack(call('ZCARD', history_key(series))))
