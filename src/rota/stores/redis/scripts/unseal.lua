-- Lift a seal: [now, text]. Answers whether it was this very one. It works beneath a seal.

local there = call('HGET', SEAL, 'text') == input[2]
if there then call('DEL', SEAL) end
return done(pack(there))
