-- flags: none
-- Register a worker: [now, worker, lease, row, limits, supports, records_starts, excluded, task_versions, fault, retentions,
-- takes_requests, quiet, queue_slots, supervisor]. The row is [name, host, pid, queues, tasks, concurrency, lease, version,
-- started, trouble], and `supports` is the worker's layout version.
-- Returns whether the worker's id was new. If the store requires a higher layout version, returns that version instead.

local worker, lease, row, limits, supports, records_starts, excluded, task_versions, fault, retentions = unpack(input, 2, 11)
local takes_requests, quiet, queue_slots, supervisor = unpack(input, 12, 15)
if required_version() > supports then return pack(required_version()) end
shut_out_earlier_releases(call('HKEYS', WORKERS))
local new = call('HEXISTS', WORKERS, worker) == 0
if new then
  row[STARTED] = now
  call('HSET', WORKERS, worker, record(unpack(row, 1, WORKER_FIELDS)))
  if limits then call('HSET', WORKER_LIMITS, worker, pack(limits)) end
  call('HSET', WORKER_VERSIONS, worker, supports)
  if records_starts then call('HSET', WORKER_STARTS, worker, 1) end
  if excluded then call('HSET', WORKER_EXCLUSIONS, worker, pack(excluded)) end
  if task_versions then call('HSET', WORKER_TASK_VERSIONS, worker, pack(task_versions)) end
  if fault then call('HSET', WORKER_FAULTS, worker, pack(fault)) end
  if retentions then call('HSET', WORKER_RETENTIONS, worker, pack(retentions)) end
  if takes_requests then call('HSET', WORKER_TAKES_REQUESTS, worker, 1) end
  if quiet then call('HSET', QUIET_WORKERS, worker, 1) end
  if queue_slots then call('HSET', WORKER_QUEUE_SLOTS, worker, pack(queue_slots)) end
  if supervisor then call('HSET', WORKER_SUPERVISORS, worker, pack(supervisor)) end
  call('ZADD', LEASES, now + lease, worker)
  call('SREM', IMPORTED_WORKERS, worker)
  Partitions.recheck_all() -- the new worker may declare different sizes for its limits
end
return done(pack(new))
