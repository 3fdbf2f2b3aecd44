-- flags: read-only
-- Return the jobs with these ids: [now, ids, preview_bytes].

local reply = {}
fetch(input[2])
for _, id in ipairs(input[2]) do
  local job, packed = load(id)
  if job then reply[#reply + 1] = job_reply(id, job, packed, input[3]) end
end
return done(list(reply))
