-- flags: none
-- Raise the layout version that processes must support: [now, version].

require_version(input[2])
return done(pack(nil))
