-- flags: none
-- Give up an unfinished repair, so that another process can resume it immediately: [now, repairer].

local repairer = input[2]
-- 'mender' is the process that is repairing, and 'seen' is when it was last seen. The repair's position is kept.
if call('HGET', DAMAGE, 'mender') == repairer then call('HDEL', DAMAGE, 'mender', 'seen') end
return done(pack(nil))
