-- flags: read-only
-- Return the jobs that most recently reached a final state: [now, state, offset, scan_count, preview_bytes]. Returns the number
-- of ids examined and the jobs.

local state, offset, scan_count, preview_bytes = unpack(input, 2, 5)
local ids = call('ZREVRANGE', finished_key(state), offset, offset + scan_count - 1)
local reply = {}
fetch_intact(ids)
for _, id in ipairs(ids) do
  local job, packed = load(id)
  if job then reply[#reply + 1] = job_reply(id, job, packed, preview_bytes) end
end
return done(array(2) .. pack(#ids) .. list(reply))
