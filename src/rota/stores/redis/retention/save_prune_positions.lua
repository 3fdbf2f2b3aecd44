-- flags: none
-- Replace the positions of the pruning rules: [now, positions].

call('SET', base .. ':pruning', input[2])
return done(pack(nil))
