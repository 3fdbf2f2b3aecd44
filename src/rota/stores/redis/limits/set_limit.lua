-- flags: none
-- Override a limit's size, or restore the declared size with nil: [now, name, size, burst]. Its held jobs are rechecked.

local name, size, burst = unpack(input, 2, 4)
if size then
  call('HSET', LIMITS, name, size)
else
  call('HDEL', LIMITS, name)
end
Partitions.set_burst(name, '', size, burst)
Partitions.recheck_limit(name)
return done(pack(nil))
