-- flags: none
-- Release a worker's jobs and delete the worker: [now, worker].

local worker = input[2]
for _, id in ipairs(call('HKEYS', running_key(worker))) do
  release_job(worker, id, 'its worker left before it was done')
end
delete_worker(worker)
return done(pack(nil))
