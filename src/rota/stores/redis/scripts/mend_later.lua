-- Leave off before all is put right: [now, mender]. Whoever looks next may go on at once.

local mender = input[2]
if call('HGET', DAMAGE, 'mender') == mender then call('HDEL', DAMAGE, 'mender', 'seen') end
return done(pack(nil))
