-- flags: allocates-memory
-- Add links without parents to a running job, except links that it already has: [now, worker, id, claim, links, known]. Each of
-- `links` is [name, n, outcome, result], and `known` is as in `Links.has_all`. Returns an `Appended`.

local worker, id, claim, links, known = unpack(input, 2, 6)

stretch_memory_limit()

local job = load(id)
if not is_current_claim(job, worker, claim) then return done(pack('lost')) end
if not Links.has_all(id, job, known) then return done(pack('diverged')) end
for _, each in ipairs(links) do
  local name, n, outcome, result = unpack(each, 1, 4)
  if not Links.has(id, name, n) then
    note_link(name)
    Links.add(id, name, n, {nil, false, false, outcome, result})
  end
end
-- The job has started, so it can no longer expire.
job[LINKED], job[EXPIRES] = true, nil
save(id, job)
Links.publish(id)
return done(pack('saved'))
