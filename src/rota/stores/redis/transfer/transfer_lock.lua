-- flags: skips-transfer-lock
-- Lock the store against writes: [now, id, run, refusal, text, done, takes_over]. `text` is the `TransferLock` as JSON, and
-- `refusal` is the error message for rejected scripts, which is stored as 'words'. Returns the text of the previous lock.
-- The rule for replacing a lock is that of `check_acquirable` in `shared/transfer_lock.py`. If the rule forbids it, nothing
-- changes.

local id, run, refusal, text, is_done, takes_over = unpack(input, 2, 7)
local present_id, present_text, present_run, present_done = unpack(call('HMGET', TRANSFER_LOCK, 'id', 'text', 'run', 'done'))
local may_lock
if not present_id then
  -- A run that completes or takes over a transfer expects a lock. If there is none, the transfer was abandoned.
  may_lock = not is_done and not takes_over
elseif present_id ~= id then
  may_lock = false
elseif is_done then
  -- Only the run that holds the lock can complete the transfer.
  may_lock = present_run == run
else
  -- The same or a later run may renew the lock, unless the transfer is complete.
  may_lock = present_done ~= '1' and present_run <= run
end
if may_lock then
  call('HSET', TRANSFER_LOCK, 'id', id, 'words', refusal, 'text', text, 'run', run, 'done', is_done and '1' or '0')
end
return done(pack(present_text or nil))
