-- flags: none
-- Update the declared schedules that are unchanged since they were read: [now, changes], each [before, after]. Returns whether
-- each schedule was updated.

local changes = input[2]
local reply = {}
for at, change in ipairs(changes) do
  local before, after = change[1], change[2]
  reply[at] = pack(swap_schedule(before, after))
end
return done(list(reply))
