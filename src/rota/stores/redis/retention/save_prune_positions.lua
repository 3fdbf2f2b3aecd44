-- flags: none
-- Replace the positions of the pruning rules: [now, positions].

local positions = input[2]
call('SET', base .. ':pruning', positions)
return done(pack(nil))
