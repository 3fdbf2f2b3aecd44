-- flags: read-only
-- Return the waits of these jobs for signals that have not come: [now, ids]. Each is [id, task, queue, stored name, saved value,
-- since, due]. The reply is nil if no job of this store has ever waited for a signal.

if (tonumber(call('HGET', VERSION, 'needs')) or 1) < SIGNALS_VERSION then return done(NIL) end

local ids, ending, reply = input[2], SIGNAL .. '\0order', {}
fetch_intact(ids)
for _, id in ipairs(ids) do
  local packed = job_cache[id]
  local job = packed and packed:byte() == 0xdc and packed:byte(3) >= LISTENING and load(id) -- most jobs have fewer fields
  if job and job[LISTENING] and job[STATE] == 'scheduled' then
    local last = call('LRANGE', attempts_key(id), -1, -1)[1]
    local since = last and cmsgpack.unpack(last)[4] or job[CREATED]
    local function has(name, n) return call('HEXISTS', Links.key(id), Links.field(name, n)) == 1 end
    local function is_cancelled(name) -- see `cancel_mark`
      local marks = 0
      while has('\31seen\31' .. name .. '\31' .. marks, 0) do marks = marks + 1 end
      return marks % 2 == 1
    end
    for _, field in ipairs(call('HKEYS', Links.counts_key(id))) do
      local name = field:sub(-#ending) == ending and Links.name(field)
      if name and has(name, 0) and not has(name, 1) and not is_cancelled(name) then
        local saved = Links.load(id, Links.field(name, 0))[LINK_RESULT]
        reply[#reply + 1] = record(id, job[TASK], job[QUEUE], name, saved, since, job[DUE] < NEVER and job[DUE] or nil)
      end
    end
  end
end
return done(list(reply))
