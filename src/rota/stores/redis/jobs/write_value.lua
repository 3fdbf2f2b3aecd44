-- flags: allocates-memory, skips-transfer-lock
-- Write a key of `KeyValues` even though the server is at its memory limit: [now, command, key, options]. The command is INCR,
-- or SET with the value in ARGV[2]. Returns the command's reply, or nil if SET sets nothing.

local command, key, options = unpack(input, 2, 4)
local value = ARGV[2]

stretch_memory_limit()
if command == 'INCR' then return pack(call(command, key)) end
return pack(call(command, key, value, unpack(options)) or nil)
