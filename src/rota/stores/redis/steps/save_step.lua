-- flags: allocates-memory
-- Save a step of a running job and insert its children: [now, worker, id, claim, name, result, started_at, took,
-- children, offset, known, first_child]. `known` is as in `Links.has_all`. Returns an `Appended`.
-- A step with many children takes several calls in one transaction. `offset` is the number of children in the earlier calls,
-- and `first_child` is the id of the step's very first child.

local worker, id, claim, name, result, started_at, took, children, offset, known, first_child = unpack(input, 2, 12)

-- At its memory limit, the server must refuse new jobs, but should still record work that is done.
if #children == 0 then stretch_memory_limit() end

local job = load(id)
if not is_current_claim(job, worker, claim) then return done(pack('lost')) end
if not Links.has_all(id, job, known) then return done(pack('diverged')) end
if offset == 0 then
  local saved = Links.find(id, name, 0)
  if saved then return done(pack(saved[LINK_RESULT] == result and 'saved' or 'diverged')) end
  note_link(name)
  Links.add(id, name, 0, {nil, false, false, 'succeeded', result, nil, started_at, took})
else
  -- A later call adds its children only if the first call saved this step, and if these children have not been added before.
  local first = Links.find(id, name, 1)
  local is_same_step = first and first[PARENT] == first_child
  if not is_same_step or Links.find(id, name, offset + 1) then return done(pack('saved')) end
end
-- The job has started, so it can no longer expire.
job[LINKED], job[EXPIRES] = true, nil
for number, child in ipairs(children) do
  add_one(child)
  -- The link to a child is not strict, and takes the child's result.
  Dependencies.link_parent(id, job, name, offset + number, child[NEW_ID], false, true)
end
save(id, job)
return done(pack('saved'))
