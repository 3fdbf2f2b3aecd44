-- flags: read-only
-- Return [queue, task, version, jobs, oldest due time, id] for each group of waiting jobs with a version above 1: [now].

local MAX_EXAMINED = 100

-- Return the id and record of a group's first job. This steps over stale entries, which a job leaves if its Redis key is
-- deleted.
local function first_job(key, version)
  for _, id in ipairs(call('ZRANGE', key, 0, MAX_EXAMINED - 1)) do
    local job = load(id)
    if job and job[TASK_VERSION] == version then return id, job end
  end
end

local reply = {}
for _, group in ipairs(call('SMEMBERS', VERSION_GROUPS)) do
  local key, version = version_group_key(group), tonumber(group:match('%d+$'))
  local id, job = first_job(key, version)
  if id then reply[#reply + 1] = record(job[QUEUE], job[TASK], version, call('ZCARD', key), job[DUE], id) end
end
return done(list(reply))
