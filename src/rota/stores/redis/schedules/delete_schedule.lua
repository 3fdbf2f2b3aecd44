-- flags: none
-- Delete a stored schedule if it still has this revision: [now, field, revision]. Returns whether it had.

local field, revision = input[2], input[3]
local unchanged = has_revision(field, revision)
if unchanged then put_stored(field, nil, nil) end
return done(pack(unchanged))
