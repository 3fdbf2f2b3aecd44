-- flags: none
-- Raise the layout version that processes must support: [now, version].

local version = input[2]

require_version(version)
return done(pack(nil))
