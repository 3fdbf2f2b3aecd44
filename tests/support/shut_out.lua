-- flags: none
-- What a newer Rota does when it first uses a newer layout: [now, version].

require_version(input[2])
return done(pack(nil))
