-- flags: allocates-memory
-- Advance each stored schedule that is unchanged since it was read, and insert its job: [now, runs]. A run is [field, revision,
-- text, next run, job], and its job may be nil. For each run, returns whether the schedule advanced, and the id of another job
-- that holds the job's unique key, if any.

local runs = input[2]
local reply = {}
for at, run in ipairs(runs) do
  local field, revision, text, next_run, new = unpack(run, 1, 5)
  local advances = has_revision(field, revision)
  local taken
  if advances then
    put_stored(field, text, next_run)
    taken = new and add_one(new)
  end
  reply[at] = record(advances, taken)
end
return done(list(reply))
