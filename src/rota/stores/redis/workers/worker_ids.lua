-- flags: read-only
-- Return the ids of the workers that may have running jobs: [now].

return done(pack(running_workers()))
