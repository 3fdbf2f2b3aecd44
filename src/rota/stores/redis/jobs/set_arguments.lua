-- flags: allocates-memory
-- Replace the arguments of a failed or cancelled job, if they still equal `expected`: [now, id, expected, args]. Returns
-- whether the job now has `args`.

local id, expected, args = unpack(input, 2, 4)
local job = load(id)
if not job or (job[STATE] ~= 'failed' and job[STATE] ~= 'cancelled') then return done(pack(false)) end
local stored = text_of(id, job, ARGS)
if stored ~= expected and stored ~= args then return done(pack(false)) end
set_text(id, job, ARGS, args)
save(id, job)
return done(pack(true))
