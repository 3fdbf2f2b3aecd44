-- flags: allocates-memory
-- Replace the arguments and keys of a failed or cancelled job, if its arguments still equal `expected`:
-- [now, id, expected, args, key, fair]. Returns whether the job now has `args`.

local id, expected, args, key, fair = unpack(input, 2, 6)
local job = load(id)
if not job or (job[STATE] ~= 'failed' and job[STATE] ~= 'cancelled') then return done(pack(false)) end
local stored = text_of(id, job, ARGS)
if stored ~= expected and stored ~= args then return done(pack(false)) end
set_text(id, job, ARGS, args)
if key ~= job[KEY] then
  if job[KEY] then remove(KEY_INDEX, key_member(job[KEY], id)) end
  if key then add(KEY_INDEX, 0, key_member(key, id)) end
end
job[KEY], job[FAIR] = key, fair
save(id, job)
return done(pack(true))
