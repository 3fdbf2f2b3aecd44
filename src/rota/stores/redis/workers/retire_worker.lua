-- flags: none
-- Record that a worker serves no queue any more: [now, worker].

-- The position of the queues in a worker's row.
local QUEUES = 4
local worker = input[2]
local packed = call('HGET', WORKERS, worker)
if packed then
  local row = cmsgpack.unpack(packed)
  row[QUEUES] = {}
  call('HSET', WORKERS, worker, whole_record(row, WORKER_FIELDS))
end
return done(pack(nil))
