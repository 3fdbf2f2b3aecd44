-- flags: none
-- Delete a lasting key if this job has it: [now, task, key, id].

local member, id = Lasting.find(input[2], input[3])
if id == input[4] then Lasting.delete(member) end
return done(pack(nil))
