-- flags: none
-- Record whether a worker has stopped claiming on request: [now, worker, quiet].

local worker, quiet = input[2], input[3]
if quiet and call('HEXISTS', WORKERS, worker) == 1 then
  call('HSET', QUIET_WORKERS, worker, 1)
else
  call('HDEL', QUIET_WORKERS, worker)
end
return done(pack(nil))
