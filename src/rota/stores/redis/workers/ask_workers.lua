-- flags: none
-- Store a request for those of these workers that take requests: [now, workers, request]. A request replaces the worker's
-- previous request, except that only another stop can replace a stop. Returns the ids of the workers that got the request.

local workers, request = input[2], input[3]
local asked = {}
for _, worker in ipairs(workers) do
  local able = call('HEXISTS', WORKERS, worker) == 1 and call('HEXISTS', WORKER_TAKES_REQUESTS, worker) == 1
  if able and (request == 'stop' or call('HGET', WORKER_REQUESTS, worker) ~= 'stop') then
    call('HSET', WORKER_REQUESTS, worker, request)
    asked[#asked + 1] = pack(worker)
  end
end
return done(list(asked))
