-- flags: read-only
-- Read lasting keys: [now, names], each [task, key]. Returns the current time and the members of those that are stored.

local names = input[2]

local members = {}
for _, name in ipairs(names) do
  local task, key = name[1], name[2]
  local member = Lasting.find(task, key)
  if member then members[#members + 1] = member end
end
return done(record(now, members))
