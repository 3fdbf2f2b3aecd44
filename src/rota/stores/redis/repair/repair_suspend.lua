-- flags: none
-- Give up an unfinished repair, so that another process can resume it immediately: [now, repairer].

local repairer = input[2]
if call('HGET', DAMAGE, 'mender') == repairer then call('HDEL', DAMAGE, 'mender', 'seen') end
return done(pack(nil))
