-- flags: read-only
-- Export jobs in id order: [now, after, limit, max_bytes]. Stops at `max_bytes`, but never before the first job. Returns two
-- values. The first is normally nil, but if the jobs of a full page of ids are all missing, it is the id to continue after. The
-- second is the list of jobs, each with its attempts, causes and logs.

local after, limit, max_bytes = input[2], input[3], input[4]
local reply, bytes = {}, 0
local ids = ids_after(after, limit)
fetch(ids)
for _, id in ipairs(ids) do
  local job, packed = load(id)
  if job then
    local exported = array(4) .. job_reply(id, job, packed) .. list(call('LRANGE', attempts_key(id), 0, -1))
      .. pack(call('HGET', texts_key(id), CAUSES) or nil) .. list(call('HVALS', logs_key(id)))
    bytes = bytes + #exported
    if bytes > max_bytes and #reply > 0 then break end
    reply[#reply + 1] = exported
  end
end
local all_deleted = #reply == 0 and #ids == limit
return done(array(2) .. pack(all_deleted and ids[#ids] or nil) .. list(reply))
