-- flags: none
-- Delete a stored schedule if it is unchanged since it was read, and return whether it was: [now, field, revision].

local unchanged = has_revision(input[2], input[3])
if unchanged then put_stored(input[2]) end
return done(pack(unchanged))
