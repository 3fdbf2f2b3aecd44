-- flags: read-only
-- Return `Limits.overrides`: [now].

return done(pack(Limits.overrides()))
