-- Store the declared defaults of tasks: [now, tasks], each [name, queue, priority, max attempts].

local key = tasks_key()
for _, task in ipairs(input[2]) do call('HSET', key, task[1], record(unpack(task, 2, 4))) end
return done(pack(nil))
