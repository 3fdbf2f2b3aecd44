-- flags: read-only
-- Scan indexes that are sorted by due time: [now, scans]. A scan is [name, id, due, total, from_end]. It examines `total` jobs
-- of the named index, after the job with this id and due time, or from the beginning if the id is nil. If `from_end` is given,
-- the scan instead starts that many jobs before the end of the index.
--
-- For each scan, returns the id and the due time of the last job examined (nil at the end of the index), and the earliest due
-- time seen for each queue and task as [queue, task, due].

local scans = input[2]

-- Return the rank at which to continue. If the last job is gone, jobs with the same due time are examined again.
local function offset_of(key, id, due)
  if not id then return 0 end
  local rank = call('ZRANK', key, id)
  return rank and rank + 1 or call('ZCOUNT', key, '-inf', exclusive_bound(due))
end

-- `steps` has each scan's page, as a flat list of ids and due times.
local steps, ids = {}, {}
for number, scan in ipairs(scans) do
  local name, id, due, total, from_end = unpack(scan, 1, 5)
  local key = base .. ':' .. name
  local from = from_end and math.max(0, call('ZCARD', key) - from_end) or offset_of(key, id, due)
  steps[number] = call('ZRANGE', key, from, from + total - 1, 'WITHSCORES')
  for at = 1, #steps[number], 2 do ids[#ids + 1] = steps[number][at] end
end
fetch_intact(ids)

local reply = {}
for number, step in ipairs(steps) do
  local seen, firsts = {}, {}
  for at = 1, #step, 2 do
    local packed = job_cache[step[at]]
    if packed then
      local task, queue = group_of(packed)
      local name = queue .. '\0' .. task
      if not seen[name] then
        seen[name] = true
        firsts[#firsts + 1] = record(queue, task, tonumber(step[at + 1]))
      end
    end
  end
  local _, _, _, total = unpack(scans[number], 1, 4)
  local last_id, last_due
  if #step >= 2 * total then -- the page is full, so the index may go on
    last_id, last_due = step[#step - 1], tonumber(step[#step])
  end
  reply[number] = array(3) .. pack(last_id, last_due) .. list(firsts)
end
return done(list(reply))
