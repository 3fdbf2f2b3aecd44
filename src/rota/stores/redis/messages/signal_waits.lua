-- flags: read-only
-- Return the waits of these jobs for signals that have not come: [now, ids]. Each is [id, task, queue, stored name, saved value,
-- since, due]. The reply is nil if no job of this store has ever waited for a signal.

local ids = input[2]

if required_version() < SIGNALS_VERSION then return done(NIL) end

-- A job adds a mark whenever it cancels a wait or calls it again, so an odd number of marks means that the wait is cancelled.
-- See `rota.rules.steps.names.cancel_mark`.
local function is_cancelled(id, name)
  local marks = 0
  while Links.has(id, '\31seen\31' .. name .. '\31' .. marks, 0) do marks = marks + 1 end
  return marks % 2 == 1
end

-- Return whether a packed job's array is long enough to have LISTENING. Most jobs are shorter, and need not be decoded. 0xdc
-- begins an array of 16 or more values, whose length is in the next two bytes.
local function may_listen(packed) return packed:byte() == 0xdc and packed:byte(3) >= LISTENING end

local ending = SIGNAL .. '\0order'
local reply = {}
fetch_intact(ids)
for _, id in ipairs(ids) do
  local packed = job_cache[id]
  local job = packed and may_listen(packed) and load(id)
  if job and job[LISTENING] and job[STATE] == 'scheduled' then
    local since = last_attempt(id)[ATTEMPT_ENDED_AT] or job[CREATED]
    local due = job[DUE] < NEVER and job[DUE] or nil
    for _, field in ipairs(call('HKEYS', Links.counts_key(id))) do
      local name = field:sub(-#ending) == ending and Links.name(field)
      -- Link 0 is the wait, and link 1 its signal.
      if name and Links.has(id, name, 0) and not Links.has(id, name, 1) and not is_cancelled(id, name) then
        local saved = Links.find(id, name, 0)[LINK_RESULT]
        reply[#reply + 1] = record(id, job[TASK], job[QUEUE], name, saved, since, due)
      end
    end
  end
end
return done(list(reply))
