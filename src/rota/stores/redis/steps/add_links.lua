-- flags: none
-- Store those of a running job's links without parents that do not exist: [now, worker, id, claim, links, known], each
-- [name, n, outcome, result]. Returns an `Appended`.

local worker, id, claim, links, known = unpack(input, 2, 6)

local job = load(id)
if not (job and job[STATE] == 'running' and job[WORKER] == worker and job[CLAIM] == claim) then return done(pack('lost')) end
if not Links.has_all(id, job, known) then return done(pack('diverged')) end
require_version(SIGNALS_VERSION)
for _, each in ipairs(links) do
  local name, n, outcome, result = unpack(each, 1, 4)
  if call('HEXISTS', Links.key(id), Links.field(name, n)) == 0 then
    Links.add(id, name, n, {nil, false, false, outcome, result})
  end
end
job[LINKED], job[EXPIRES] = true, nil
save(id, job)
Links.publish(id)
return done(pack('saved'))
