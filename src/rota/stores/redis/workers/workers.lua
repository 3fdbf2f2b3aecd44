-- flags: read-only
-- Return every registered worker: [now]. Each is [id, row, lease expiry, is idle, limits, records starts, exclusions, task
-- versions, fault, retentions, [takes requests, request, is quiet], slots by queue, supervisor].

local reply = {}
local rows = call('HGETALL', WORKERS)
for at = 1, #rows, 2 do
  local worker = rows[at]
  local lease_until = tonumber(call('ZSCORE', LEASES, worker)) or 0
  -- The row and the values that are read with HGET, except the request, are stored packed.
  reply[#reply + 1] = array(13)
    .. pack(worker)
    .. rows[at + 1]
    .. pack(lease_until)
    .. pack(call('SISMEMBER', IDLE_WORKERS, worker) == 1)
    .. (call('HGET', WORKER_LIMITS, worker) or NIL)
    .. pack(call('HEXISTS', WORKER_STARTS, worker) == 1)
    .. (call('HGET', WORKER_EXCLUSIONS, worker) or array(0))
    .. (call('HGET', WORKER_TASK_VERSIONS, worker) or NIL)
    .. (call('HGET', WORKER_FAULTS, worker) or NIL)
    .. (call('HGET', WORKER_RETENTIONS, worker) or pack('{}'))
    .. record(
      call('HEXISTS', WORKER_TAKES_REQUESTS, worker) == 1,
      call('HGET', WORKER_REQUESTS, worker) or nil,
      call('HEXISTS', QUIET_WORKERS, worker) == 1
    )
    .. (call('HGET', WORKER_QUEUE_SLOTS, worker) or NIL)
    .. (call('HGET', WORKER_SUPERVISORS, worker) or NIL)
end
return done(list(reply))
