-- flags: read-only
-- Return the priorities in use in each named waitlist: [now, kind, names].

local kind, names = input[2], input[3]
local priorities = {}
for number, name in ipairs(names) do
  priorities[number] = priorities_of(kind, name)
end
return done(pack(priorities))
