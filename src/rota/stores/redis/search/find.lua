-- flags: read-only
-- Scan jobs, newest first, for those that match a filter: [now, filter, before, scan_count, limit, max_bytes, preview_bytes].
-- Examines up to `scan_count` ids that sort before `before` (if not nil), and stops early at `limit` matches or `max_bytes`. A
-- filter with a unique key scans only that key's jobs. Returns the number examined, the id to continue before (nil at the end)
-- and the jobs.

local filter, before, scan_count, limit, max_bytes, preview_bytes = unpack(input, 2, 7)
local states, _, task, key = unpack(filter, 1, 4)

-- Add the jobs in the key's debounce set to `ids`, and keep the newest `scan_count`. The key index lacks the debounced
-- jobs that release 0.6.0 ran. The debounce set still has such a job, unless the job has succeeded.
local function with_debounced(ids)
  local is_listed = set_of(ids)
  for _, id in ipairs(call('SMEMBERS', Debounce.set_key({[TASK] = task, [DEBOUNCE_KEY] = key}))) do
    if not is_listed[id] and (not before or id < before) then ids[#ids + 1] = id end
  end
  table.sort(ids, function (first, second) return first > second end)
  while #ids > scan_count do table.remove(ids) end
  return ids
end

local function wants_only_unfinished()
  if not states then return false end
  for _, state in ipairs(states) do
    if FINAL[state] then return false end
  end
  return true
end

-- Return the ids of the task's jobs with the key that may be unfinished: the key's holder, and the jobs in its debounce set.
-- The key index also has all the finished jobs, and a busy key has thousands of those.
local function maybe_unfinished()
  local ids = {}
  local holder = key_holder({[TASK] = task, [KEY] = key})
  if holder and (not before or holder < before) then ids[1] = holder end
  return with_debounced(ids)
end

-- The index to scan, what precedes the id in its members, and the bounds of the scan.
local index, prefix = ALL, ''
local newest, oldest = '+', '-'
if key then
  index, prefix = KEY_INDEX, key_member(key, '')
  -- These bounds enclose the members that begin with the key and NUL.
  newest, oldest = '(' .. key .. '\1', '[' .. prefix
end
if before then newest = '(' .. prefix .. before end

local matches = matching(filter)
local reply, scanned_count, bytes = {}, 0, 0
local last
local ids
if key and task and wants_only_unfinished() then
  ids = maybe_unfinished()
else
  ids = call('ZREVRANGEBYLEX', index, newest, oldest, 'LIMIT', 0, scan_count)
  if key then
    for at, member in ipairs(ids) do ids[at] = member:sub(#prefix + 1) end
    if task then ids = with_debounced(ids) end
  end
end
fetch(ids)
for _, id in ipairs(ids) do
  local job, packed = matches(id)
  if job then
    reply[#reply + 1] = job_reply(id, job, packed, preview_bytes)
    bytes = bytes + #reply[#reply]
  end
  last = id
  scanned_count = scanned_count + 1
  if #reply == limit or bytes > max_bytes then break end
end
-- The scan is complete if the page was not full and all of its ids were examined.
if scanned_count == #ids and #ids < scan_count then last = nil end
return done(array(3) .. pack(scanned_count, last) .. list(reply))
