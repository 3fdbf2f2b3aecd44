-- flags: none
-- Count a job's running attempt as its first, if the worker holds the claim: [now, worker, id, claim].

local worker, id, claim = unpack(input, 2, 4)

local job = load(id)
if is_current_claim(job, worker, claim) then
  job[EXCUSED] = claim - 1
  job[LOSSES], job[SPARED] = nil, nil
  save(id, job)
end
return done(pack(true))
