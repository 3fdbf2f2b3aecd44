-- flags: none
-- Delete a lasting key if this job has it: [now, task, key, id].

local task, key, id = unpack(input, 2, 4)

local member, holder = Lasting.find(task, key)
if holder == id then Lasting.delete(member) end
return done(pack(nil))
