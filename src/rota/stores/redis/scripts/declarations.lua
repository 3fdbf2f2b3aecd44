-- flags: read-only
-- Return the declared defaults of one task or, without a name, of all: [now, name]. Each is [name, [queue, priority, max
-- attempts], expires].

local key, reply = tasks_key(), {}
for _, name in ipairs(input[2] and {input[2]} or call('HKEYS', key)) do
  local defaults = call('HGET', key, name)
  if defaults then reply[#reply + 1] = array(3) .. pack(name) .. defaults .. (call('HGET', TASK_EXPIRY, name) or pack(nil)) end
end
return list(reply)
