-- flags: read-only
-- Return the declared defaults of one task or, without a name, of all: [now, name]. Each is [name, [queue, priority, max
-- attempts], expires, at most once, retention, call defaults].

local key, reply = tasks_key(), {}
for _, name in ipairs(input[2] and {input[2]} or call('HKEYS', key)) do
  local defaults = call('HGET', key, name)
  if defaults then
    local expires = call('HGET', TASK_EXPIRY, name) or NIL
    reply[#reply + 1] = array(6) .. pack(name) .. defaults .. expires
      .. pack(runs_at_most_once(name), call('HGET', TASK_RETENTION, name) or '{}', call('HGET', TASK_CALL_DEFAULTS, name) or '{}')
  end
end
return list(reply)
