-- flags: allocates-memory
-- Compare and swap: [now, expected, ranges, rows, is_urgent]. The first of `rows` acts as a version. If the stored row at its
-- position has the data `expected`, write the version, delete the ranges and write the other rows. Returns whether the data
-- matched. An urgent swap is written even at the server's memory limit.

local expected, ranges, rows, is_urgent = unpack(input, 2, 5)
local series, position = unpack(rows[1])
local found = call('ZRANGEBYSCORE', history_key(series), position, position)[1]
local expected_member = expected and position .. ':' .. expected -- nil if no row is expected
if found ~= expected_member then return done(pack(false)) end
if is_urgent then bypass_memory_limit() end
write_history({}, {table.remove(rows, 1)})
write_history(ranges, rows)
return done(pack(true))
