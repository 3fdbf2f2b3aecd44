-- flags: allocates-memory
-- Delete ranges and write rows, if the stored version of the first row has the expected data: [now, expected, ranges, rows,
-- is_urgent]. Returns whether it had.

local expected, version = input[2], input[4][1]
local found = call('ZRANGEBYSCORE', history_key(version[1]), version[2], version[2])[1]
if found ~= (expected and version[2] .. ':' .. expected) then return done(pack(false)) end
if input[5] then bypass_memory_limit() end
write_history(input[3], input[4])
return done(pack(true))
