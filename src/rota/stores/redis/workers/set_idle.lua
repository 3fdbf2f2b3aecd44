-- flags: none
-- Mark a worker as idle or busy: [now, worker, idle]. An unregistered worker is never idle.

local worker, idle = input[2], input[3]
if idle and call('HEXISTS', WORKERS, worker) == 1 then
  call('SADD', IDLE_WORKERS, worker)
else
  call('SREM', IDLE_WORKERS, worker)
end
return done(pack(nil))
