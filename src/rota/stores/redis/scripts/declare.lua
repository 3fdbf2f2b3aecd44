-- flags: none
-- Store the declared defaults of tasks: [now, tasks], each [name, queue, priority, max attempts, expires, at most once].

local key = tasks_key()
for _, task in ipairs(input[2]) do
  call('HSET', key, task[1], record(unpack(task, 2, 4)))
  if task[5] then call('HSET', TASK_EXPIRY, task[1], pack(task[5])) else call('HDEL', TASK_EXPIRY, task[1]) end
  call(task[6] and 'SADD' or 'SREM', ONCE_TASKS, task[1])
end
return done(pack(nil))
