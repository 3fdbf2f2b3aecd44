-- flags: read-only
-- Return the jobs among `ids` that wait after a failed attempt: [now, ids, max_bytes, tasks, queue]. The other arguments and
-- the reply are as in `failures.lua`, except that a row's time is the end of the failed attempt.

local ids, max_bytes, tasks, queue = unpack(input, 2, 5)

-- Return a selected job, unless its header shows that it was never claimed.
local function load_if_selected(id)
  local packed = job_cache[id]
  if not packed then return nil end
  local _, claims = plain_header(packed)
  if claims == 0 or not is_selected(id, tasks, queue) then return nil end
  return load(id)
end

local reply = {}
fetch_intact(ids)
for _, id in ipairs(ids) do
  local job = load_if_selected(id)
  if job and is_waiting(job) and is_attempted(id, job) then
    local last = last_attempt(id)
    local ended_at, kind = last[ATTEMPT_ENDED_AT], last[ATTEMPT_ERROR_TYPE]
    if (kind or '') ~= '' then
      reply[#reply + 1] = record(id, job[TASK], job[QUEUE], ended_at, kind, short_reason(id, job, max_bytes))
    end
  end
end
return done(array(2) .. pack(#ids) .. list(reply))
