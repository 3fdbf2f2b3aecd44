-- flags: none
-- Renew a worker's lease, store progress and check the jobs that the worker reports: [now, worker, reports, supports]. A report
-- is [id, claim, progress], and `supports` is the worker's layout version.
-- Returns whether the worker is registered, the ids of its lost jobs, the ids of its cancelled jobs, the layout version that a
-- process must support, and the last request to the worker.

-- The lease of a worker that `require_version` has unregistered. Such a worker has no row to read its own lease from, but needs
-- a lease while it finishes its jobs.
local OUTDATED_LEASE = 60000000
-- How many random workers each heartbeat checks for an earlier release.
local WORKER_SAMPLE = 10

local worker, reports, supports = unpack(input, 2, 4)
shut_out_earlier_releases(call('HRANDFIELD', WORKERS, WORKER_SAMPLE))
local needs = tonumber(call('HGET', VERSION, 'needs'))
local row = call('HGET', WORKERS, worker)
local lost, cancelled = {}, {}
if row then
  call('ZADD', LEASES, now + cmsgpack.unpack(row)[LEASE], worker)
  local ids = {}
  for number, report in ipairs(reports) do ids[number] = report[1] end
  fetch(ids)
  for _, report in ipairs(reports) do
    local id, claim, progress = report[1], report[2], report[3]
    local job = load(id)
    if not is_current_claim(job, worker, claim) then
      if not job then drop_missing_running(worker, id) end
      lost[#lost + 1] = id
    else
      if progress then
        set_text(id, job, PROGRESS, progress)
        save(id, job)
      end
      if job[CANCELLING] then cancelled[#cancelled + 1] = id end
    end
  end
elseif needs and needs > supports then
  -- XX adds no new lease, and GT never shortens one.
  call('ZADD', LEASES, 'XX', 'GT', now + OUTDATED_LEASE, worker)
end
return done(record(row ~= false, lost, cancelled, needs, call('HGET', WORKER_REQUESTS, worker) or nil))
