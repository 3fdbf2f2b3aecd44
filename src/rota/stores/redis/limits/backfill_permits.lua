-- flags: none
-- Give running jobs the permits that their claims did not acquire: [now, jobs], each [id, claim, permits]. A job releases all
-- its permits when its attempt ends.

local jobs = input[2]
for _, entry in ipairs(jobs) do
  local id, claim, permits = unpack(entry)
  local job = load(id)
  if job and job[STATE] == 'running' and job[CLAIM] == claim then
    job[PERMITS] = job[PERMITS] or {}
    for _, permit in ipairs(permits) do
      if not has_permit(job[PERMITS], permit) then
        table.insert(job[PERMITS], permit)
        Partitions.acquire({permit}, 1)
      end
    end
    save(id, job)
  end
end
return done(pack(nil))
