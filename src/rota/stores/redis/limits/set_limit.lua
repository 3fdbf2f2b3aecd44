-- flags: none
-- Override a limit's size, or restore the declared size with nil: [now, name, size]. Its held jobs are rechecked.

local name, size = input[2], input[3]
if size then
  call('HSET', LIMITS, name, size)
else
  call('HDEL', LIMITS, name)
end
Partitions.recheck_limit(name)
return done(pack(nil))
