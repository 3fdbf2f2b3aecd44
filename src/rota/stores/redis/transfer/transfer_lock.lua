-- flags: skips-transfer-lock
-- Lock the store against writes: [now, id, run, refusal, text, done, takes_over]. Returns the text of the previous lock. The
-- rule for replacing it is that of `check_acquirable` in `shared/transfer_lock.py`; if that fails, nothing changes.

local id, run, refusal, text, is_done, takes_over = input[2], input[3], input[4], input[5], input[6], input[7]
local present = call('HMGET', TRANSFER_LOCK, 'id', 'text', 'run', 'done')
local fits
if not present[1] then
  fits = not is_done and not takes_over
else
  fits = present[1] == id and (is_done and present[3] == run or not is_done and present[4] ~= '1' and present[3] <= run)
end
if fits then
  call('HSET', TRANSFER_LOCK, 'id', id, 'words', refusal, 'text', text, 'run', run, 'done', is_done and '1' or '0')
end
return done(pack(present[2] or nil))
