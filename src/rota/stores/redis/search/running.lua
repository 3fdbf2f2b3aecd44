-- flags: read-only
-- Summarize the running jobs of these workers: [now, workers, max_jobs]. A worker's jobs are always read together, and the
-- remaining workers are left out once more than `max_jobs` jobs have been read. Returns the number of workers covered, and rows
-- of [worker, queue, task, jobs, earliest due time].

local workers, max_jobs = input[2], input[3]
local reply, scanned_count, covered = {}, 0, 0
for _, worker in ipairs(workers) do
  if scanned_count > max_jobs then break end
  covered = covered + 1
  local groups = {}
  for _, packed in ipairs(call('HVALS', running_key(worker))) do
    scanned_count = scanned_count + 1
    local job = cmsgpack.unpack(packed)
    local name = job[QUEUE] .. '\0' .. job[TASK]
    local group = groups[name] or {queue = job[QUEUE], task = job[TASK], jobs = 0, oldest = job[DUE]}
    group.jobs = group.jobs + 1
    group.oldest = math.min(group.oldest, job[DUE])
    groups[name] = group
  end
  for _, group in pairs(groups) do reply[#reply + 1] = record(worker, group.queue, group.task, group.jobs, group.oldest) end
end
return done(array(2) .. pack(covered) .. list(reply))
