-- flags: skips-transfer-lock
-- Lock the store against writes: [now, id, run, refusal, text, done, takes_over]. Returns the text of the previous lock. The
-- rule for replacing it is that of `check_acquirable` in `shared/transfer_lock.py`; if that fails, nothing changes.

local id, run, refusal, text, is_done, takes_over = unpack(input, 2, 7)
local present_id, present_text, present_run, present_done = unpack(call('HMGET', TRANSFER_LOCK, 'id', 'text', 'run', 'done'))
local may_lock
if not present_id then
  may_lock = not is_done and not takes_over
elseif present_id ~= id then
  may_lock = false
elseif is_done then
  may_lock = present_run == run
else
  may_lock = present_done ~= '1' and present_run <= run
end
if may_lock then
  call('HSET', TRANSFER_LOCK, 'id', id, 'words', refusal, 'text', text, 'run', run, 'done', is_done and '1' or '0')
end
return done(pack(present_text or nil))
