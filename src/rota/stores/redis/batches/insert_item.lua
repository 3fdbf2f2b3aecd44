-- flags: allocates-memory, skips-transfer-lock
-- Insert one item of a batch that is otherwise plain: [now, id, task, queue, run_at, delay, context, group, size, wait].
-- ARGV[2] is the item's header, the packed fields before CREATED. If the id is taken or the item is already due, nothing
-- changes and the result is false.
--
-- Like `insert_plain`, this script writes directly and checks the transfer lock itself.

local item_id, item_task, item_queue, run_at, delay, item_context, item_group, item_size, item_wait = unpack(input, 2, 10)
local item_due = run_at or now + delay
local group_key = items_key(item_group, 0)

-- One command tests two keys. EXISTS counts a repeated key each time, so the idle workers add 1 to the sum and the lock 2.
local found = call('EXISTS', IDLE_WORKERS, TRANSFER_LOCK, TRANSFER_LOCK)
local any_idle = found % 2 == 1
local locked = found >= 2 and call('HGET', TRANSFER_LOCK, 'words')
if locked then return redis.error_reply(locked) end

-- Build the packed job by hand: an array whose last field is BATCH. '\220\0' and one more byte are the MessagePack header of
-- such an array. Of the fields after DUE, only CONTEXT and BATCH are set.
local item = '\220\0' .. string.char(BATCH)
  .. ARGV[2] .. pack(now, 'scheduled', item_due)
  .. string.rep(NIL, CONTEXT - DUE - 1) .. pack(item_context)
  .. string.rep(NIL, BATCH - CONTEXT - 1) .. pack(item_group)
if item_due <= now or call('SETNX', job_key(item_id), item) == 0 then return pack(false) end
call('ZADD', ALL, 0, item_id)
call('ZADD', SCHEDULED, item_due, item_id)
call('ZADD', group_key, item_due, item_id)
call('HINCRBY', COUNTS, item_queue .. '\0' .. item_task .. '\0scheduled', 1)

-- Wake idle workers only if this item is the next of its group to become due. Otherwise they read their timers again when the
-- earlier item is due.
if any_idle and call('ZCOUNT', group_key, now + 1, item_due) == 1 then call(PUBLISH, WAKEUP_CHANNEL, '') end

local is_full = call('ZCOUNT', group_key, '-inf', now + item_wait) >= item_size
if not is_full then return pack(nil) end

-- If an item is already due, the worker that claims it will collect the others.
if call('ZCOUNT', group_key, '-inf', now) > 0 then return pack(nil) end

-- stage: a full batch
Batches.start_full(item_group, item_size, item_wait)
return done(pack(nil))
