-- flags: none
-- Free the permits of a job that stays running: [now, worker, id, claim].

local worker, id, claim = input[2], input[3], input[4]
local job = load(id)
if job and job[PERMITS] and job[WORKER] == worker and job[CLAIM] == claim then
  Partitions.release(job[PERMITS], 1)
  job[PERMITS] = nil
  save(id, job)
end
return done(pack(nil))
