-- flags: read-only
-- Return one page of the most recently failed jobs: [now, offset, scan_count, max_bytes, tasks, queue]. The set `tasks` and the
-- `queue` select jobs as in `is_selected`, and may be nil. Returns the number of ids examined and rows of [id, task, queue,
-- finish time, exception type, first `max_bytes` of the reason].

local offset, scan_count, max_bytes, tasks, queue = unpack(input, 2, 6)
local ids = call('ZREVRANGE', finished_key('failed'), offset, offset + scan_count - 1)
local reply = {}
fetch_intact(ids)
for _, id in ipairs(ids) do
  local job = is_selected(id, tasks, queue) and load(id)
  if job then
    reply[#reply + 1] = record(id, job[TASK], job[QUEUE], job[FINISHED], last_error_type(id), short_reason(id, job, max_bytes))
  end
end
return done(array(2) .. pack(#ids) .. list(reply))
