-- flags: read-only
-- Return the jobs with these ids: [now, ids, preview_bytes].

local ids, preview_bytes = unpack(input, 2, 3)

local reply = {}
fetch(ids)
for _, id in ipairs(ids) do
  local job, packed = load(id)
  if job then reply[#reply + 1] = job_reply(id, job, packed, preview_bytes) end
end
return done(list(reply))
