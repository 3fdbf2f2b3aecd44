-- flags: allocates-memory
-- Advance each stored schedule that is unchanged since it was read, and insert its job: [now, runs], each [field, revision, text,
-- next run, job]. Returns for each whether it advanced, and the holder of its job's unique key.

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
