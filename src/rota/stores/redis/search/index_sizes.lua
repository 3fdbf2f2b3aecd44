-- flags: read-only
-- Count the indexed jobs in a state: [now, state, names]. Counts only the waitlists with these names, or everything if `names`
-- is nil.

local state, names = input[2], input[3]
if not names then return done(pack(count_in_state(state))) end
local total = 0
for _, name in ipairs(names) do total = total + waitlist_length(state, name) end
return done(pack(total))
