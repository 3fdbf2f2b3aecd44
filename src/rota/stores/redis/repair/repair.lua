-- flags: none
-- Begin a repair, or end it if `ended` is true: [now, ended]. `prelude/repair.lua` describes the fields of DAMAGE.
--
-- A repair that begins soon after an interrupted one resumes at the stored position, unless there is newer damage. Ending a
-- repair stores its result for health reports. Damage that occurred during the repair stays marked.
--
-- Returns the id to continue after (nil to start over), and the numbers of existing, missing and reindexed jobs so far.

local ended = input[2]
local RESUME_WINDOW = 3600000000 -- how long an interrupted repair can be resumed

local since, began, at, progress_at = unpack(call('HMGET', DAMAGE, 'since', 'began', 'at', 'looked'))
local existing, missing, found = unpack(call('HMGET', DAMAGE, 'there so far', 'gone so far', 'found so far'))
local no_newer_damage = not since or tonumber(since) <= tonumber(began or now)
local resumes = began and at and no_newer_damage and math.abs(now - progress_at) < RESUME_WINDOW

local function clear_progress() call('HDEL', DAMAGE, 'at', 'looked', 'there so far', 'gone so far', 'found so far') end

if ended then
  if since and no_newer_damage then call('HDEL', DAMAGE, 'since') end
  call('HSET', DAMAGE, 'mended', now, 'gone', missing or 0, 'found', found or 0)
  call('HDEL', DAMAGE, 'mender', 'seen', 'began')
  clear_progress()
else
  -- Give a new lease to each registered worker whose lease is missing.
  for _, worker in ipairs(call('HKEYS', WORKERS)) do
    if not call('ZSCORE', LEASES, worker) then
      call('ZADD', LEASES, now + cmsgpack.unpack(call('HGET', WORKERS, worker))[LEASE], worker)
    end
  end
  Partitions.recheck_all()
  if not resumes then
    call('HSET', DAMAGE, 'began', now)
    clear_progress()
    at, existing, missing, found = nil, nil, nil, nil
  end
end
return done(record(at or nil, tonumber(existing or 0), tonumber(missing or 0), tonumber(found or 0)))
