-- flags: none
-- Delete a stored schedule if it is unchanged since it was read, and return whether it was: [now, field, revision].

local field, revision = input[2], input[3]
local unchanged = has_revision(field, revision)
if unchanged then put_stored(field, nil, nil) end
return done(pack(unchanged))
