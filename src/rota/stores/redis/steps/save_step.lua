-- flags: allocates-memory
-- Save a step of a running job and insert its children: [now, worker, id, claim, name, result, children, offset, known,
-- first_child]. Many children take several calls in one transaction, each with the number of children before its own and the id
-- of the very first. Returns an `Appended`.

local worker, id, claim, name, result, children, offset, known, first_child = unpack(input, 2, 10)

-- A full server refuses new jobs, but not the record of work that is done.
if #children == 0 then bypass_memory_limit() end

local job = load(id)
if not (job and job[STATE] == 'running' and job[WORKER] == worker and job[CLAIM] == claim) then return done(pack('lost')) end
if not Links.has_all(id, job, known) then return done(pack('diverged')) end
if offset == 0 then
  local saved = Links.load(id, Links.field(name, 0))
  if saved then return done(pack(saved[LINK_RESULT] == result and 'saved' or 'diverged')) end
  require_version(WORKFLOWS_VERSION)
  Links.add(id, name, 0, {nil, false, false, 'succeeded', result})
else
  -- A later call adds its children only if the first call saved this step, and they have not been added before.
  local first = Links.load(id, Links.field(name, 1))
  local is_same_step = first and first[PARENT] == first_child
  if not is_same_step or Links.load(id, Links.field(name, offset + 1)) then return done(pack('saved')) end
end
job[LINKED], job[EXPIRES] = true, nil
for number, child in ipairs(children) do
  add_one(child)
  Dependencies.link_parent(id, job, name, offset + number, child[NEW_ID], false, true)
end
save(id, job)
return done(pack('saved'))
