-- flags: allocates-memory
-- Delete ranges and write rows, if the stored version of the first row has the expected data: [now, expected, ranges, rows,
-- is_urgent]. Returns whether it had.

local expected, ranges, rows, is_urgent = unpack(input, 2, 5)
local series, position = unpack(rows[1])
local found = call('ZRANGEBYSCORE', history_key(series), position, position)[1]
local expected_member = expected and position .. ':' .. expected -- nil if no row is expected
if found ~= expected_member then return done(pack(false)) end
if is_urgent then bypass_memory_limit() end
write_history(ranges, rows)
return done(pack(true))
