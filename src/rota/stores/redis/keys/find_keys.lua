-- flags: read-only
-- Read lasting keys: [now, names], each [task, key]. Returns the current time and the members of those that are stored.

local members = {}
for _, name in ipairs(input[2]) do members[#members + 1] = Lasting.find(name[1], name[2]) end
return done(record(now, members))
