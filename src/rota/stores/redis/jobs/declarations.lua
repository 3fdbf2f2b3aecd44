-- flags: read-only
-- Return the declared defaults of one task or, without a name, of all tasks: [now, name]. Each task is [name, [queue, priority,
-- max attempts], expires, at most once, retention, call defaults].

local only_name = input[2]

local key, reply = tasks_key(), {}
local names = only_name and {only_name} or call('HKEYS', key)
for _, name in ipairs(names) do
  local defaults = call('HGET', key, name)
  if defaults then
    local expires = call('HGET', TASK_EXPIRY, name) or NIL
    local at_most_once = runs_at_most_once(name)
    local retention = call('HGET', TASK_RETENTION, name) or '{}'
    local call_defaults = call('HGET', TASK_CALL_DEFAULTS, name) or '{}'
    -- `defaults` and `expires` are stored packed.
    reply[#reply + 1] = array(6) .. pack(name) .. defaults .. expires .. pack(at_most_once, retention, call_defaults)
  end
end
return list(reply)
