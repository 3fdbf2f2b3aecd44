-- flags: allocates-memory
-- Advance each stored schedule that is unchanged since it was read, and insert its job: [now, runs], each [field, revision, text,
-- next run, job]. Returns for each whether it advanced, and the holder of its job's unique key.

local reply = {}
for at, run in ipairs(input[2]) do
  local advances, taken = has_revision(run[1], run[2]), nil
  if advances then
    put_stored(run[1], run[3], run[4])
    taken = run[5] and add_one(run[5])
  end
  reply[at] = record(advances, taken)
end
return done(list(reply))
