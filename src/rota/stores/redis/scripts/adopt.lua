-- Have running jobs take places that their claims did not take: [now, jobs], each [id, claim, places]. Whatever ends a job gives
-- back all that it has.

for _, adopted in ipairs(input[2]) do
  local id, claim, places = unpack(adopted)
  local job = load(id)
  if job and job[STATE] == 'running' and job[CLAIM] == claim then
    job[PLACES] = job[PLACES] or {}
    for _, room in ipairs(places) do
      if not among(job[PLACES], room) then
        table.insert(job[PLACES], room)
        take_places({room}, 1)
      end
    end
    save(id, job)
  end
end
return done(pack(nil))
