-- flags: allocates-memory
-- Save a new step without children for each of several running jobs: [now, steps]. A step is [id, worker, claim, name, result,
-- known, started_at, took]. Returns the numbers, from 1, of the added steps. `save_step.lua` finds the reason for any other.

local steps = input[2]

-- At its memory limit, the server should still record work that is done.
stretch_memory_limit()

local ids, saved = {}, {}
for number, step in ipairs(steps) do ids[number] = step[1] end
fetch(ids)
for number, step in ipairs(steps) do
  local id, worker, claim, name, result, known, started_at, took = unpack(step, 1, 8)
  local job = load(id)
  if is_current_claim(job, worker, claim) and Links.has_all(id, job, known) and not Links.has(id, name, 0) then
    note_link(name)
    Links.add(id, name, 0, {nil, false, false, 'succeeded', result, nil, started_at, took})
    if not job[LINKED] or job[EXPIRES] then
      -- The job has started, so it can no longer expire.
      job[LINKED], job[EXPIRES] = true, nil
      save(id, job)
    end
    saved[#saved + 1] = number
  end
end
return done(pack(saved))
