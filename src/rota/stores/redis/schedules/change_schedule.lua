-- flags: allocates-memory
-- Change the records under one field if they are unchanged since they were read:
-- [now, field, revision, stored, before, after, purge].
-- `stored` is [text, next run, required layout], or nil to leave it. `before` and `after` are states of a declared schedule,
-- and without `after` it is left, or with `purge` deleted. Returns whether they were unchanged.

local field, revision, stored, before, after, purge = unpack(input, 2, 7)
if not has_revision(field, revision) or (after and not swap_schedule(before, after)) then return done(pack(false)) end
if purge then call('HDEL', SCHEDULES, schedule_field(before)) end
if stored and stored[3] then require_version(stored[3]) end
if stored then put_stored(field, stored[1], stored[2]) end
notify()
return done(pack(true))
