-- flags: none
-- Update the schedules that are unchanged since they were read: [now, changes], each [before, after]. Returns whether each was.

local reply = {}
for at, change in ipairs(input[2]) do reply[at] = pack(swap_schedule(change[1], change[2])) end
return done(list(reply))
