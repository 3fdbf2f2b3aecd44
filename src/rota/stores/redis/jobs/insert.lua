-- flags: allocates-memory
-- Insert jobs: [now, jobs, batches, dry_run, parents_checked, uses_headroom]. A job that is already stored is left unchanged.
-- A job whose unique key is held by another job is not added. With `parents_checked`, the caller has made sure that all parents
-- exist. With `uses_headroom`, the jobs may exceed the server's memory limit.
--
-- The new jobs come in two forms:
-- - Each entry of `jobs` is one job from `records.encode_job`.
-- - Each entry of `batches` is a group of plain jobs with common fields, as [task, queue, priority, run_at, delay, ids,
--   lengths]. No id is repeated. These groups are unrelated to the batches that a task function runs.
--
-- A plain job's *header* (`head` in the code) is its packed fields before CREATED. ARGV[2] is the concatenation of the headers
-- of all jobs in `batches`, and `lengths` has the length of each header.
--
-- The reply has one of three forms, whose indexes count from 0:
-- - An id that already belongs to a different job. Nothing was added. A dry run checks only for such an id.
-- - [-1, index of a job, index of its parent], if that parent is unknown. Nothing was added.
-- - Otherwise a flat list of pairs, one for each job whose key was held: its index in `jobs`, and the id of the key's holder.

local jobs, batches, dry_run, parents_checked, uses_headroom = unpack(input, 2, 6)

-- The ceiling is lower than that of steps and results, so that the jobs that fill the server can still finish.
if uses_headroom then stretch_memory_limit(1.4) end

local heads = ARGV[2]
local head_at = 1 -- where the header of the next plain job to add begins

local stored, keys = {}, {} -- for each entry of `batches`, the results of `Packed.read`

-- Return the first id that belongs to a different job. If there is none, `job_cache` afterwards has an entry for each of `jobs`.
local function collision()
  local at = 1
  for index, each in ipairs(batches) do
    local ids, lengths = unpack(each, 6, 7)
    stored[index], keys[index] = Packed.read(ids)
    local found = stored[index]
    for number = 1, #ids do
      if found[number] then
        local id = ids[number]
        job_cache[id] = found[number]
        local task, _, _, _, _, args = cmsgpack.unpack(heads:sub(at, at + lengths[number] - 1))
        if collides(id, task, args) then return id end
      end
      at = at + lengths[number]
    end
  end
  local ids = {}
  for number, new in ipairs(jobs) do ids[number] = new[NEW_ID] end
  fetch(ids)
  for _, new in ipairs(jobs) do
    if new_job_collides(new) then return new[NEW_ID] end
  end
end

-- Return the script's reply for the first parent that is neither stored nor earlier in `jobs`, if there is one. A job that is
-- already stored, or whose lasting key is held, will not be added and needs no parents.
local function unknown_parent()
  local earlier = {}
  for number, new in ipairs(jobs) do
    if new[NEW_AFTER] and not job_cache[new[NEW_ID]] then
      for n, link in ipairs(new[NEW_AFTER]) do
        local is_known = earlier[link[PARENT]] or load(link[PARENT])
        if not is_known and not lasting_holder(new) then return {-1, number - 1, n - 1} end
      end
    end
    earlier[new[NEW_ID]] = true
  end
end

-- Add the jobs of one entry of `batches`, except those that are already stored.
local function add_plain(found, job_keys, task, queue, priority, run_at, delay, ids, lengths)
  local due = run_at or now + delay
  local state = due > now and 'scheduled' or 'queued'
  local tail = pack(now, state, due)
  local key, band -- the sorted set that the jobs join and, for queued jobs, their band; see `turns.lua`
  if state == 'queued' then
    key = waitlist_key('queued', queue, priority)
    band = 'queued:' .. priority .. ':' .. queue
  else
    key = SCHEDULED
  end
  local takes_turns = band and call('EXISTS', Turns.key(band)) == 1
  local score = string.format('%.0f', due) -- the server would format a number again for each job
  local waiting, listed, added, size = {}, {}, {}, 0 -- the arguments of two ZADDs and MSET, and their number
  for number = 1, #ids do
    local id, from = ids[number], head_at
    head_at = from + lengths[number]
    if not found[number] then
      size = size + 2
      -- The array's own header, the fields before CREATED, and the remaining fields.
      added[size - 1], added[size] = job_keys[number], PLAIN_HEAD .. heads:sub(from, head_at - 1) .. tail
      waiting[size - 1], waiting[size] = score, id
      listed[size - 1], listed[size] = '0', id
      if takes_turns then Turns.join(band, nil, due, id) end -- nil: a plain job has no fairness key
    end
  end
  if size == 0 then return end
  Packed.write(added)
  call_batched('ZADD', ALL, listed)
  call_batched('ZADD', key, waiting)
  members_of(adding, key) -- so that `flush` registers the waitlist
  count_many(queue, task, state, size / 2)
  notify()
end

-- A *request* is a list of enqueue calls that is carried out only once; see `rota.model.lasting_keys.RequestCall`. NEW_REQUEST
-- is the field of a new job that names the job's request. It follows the NEW_… fields in `new_jobs.lua`.
local NEW_REQUEST = 21
local requests, changed = {}, {} -- by request key, in the form of `Lasting.request`: all requests, and those to store

-- Like `add_one`, for a job that belongs to a request. A request may span several scripts of one transaction. If the request
-- repeats an earlier request, nothing is added, and this returns the id of the earlier request's job at the same position. If
-- the earlier request had fewer jobs, this returns the id of its last job. Whenever the id would be the new job's own, this
-- returns false instead.
local function add_call(new)
  local key, digest, first, position, span = unpack(new[NEW_REQUEST])
  if not requests[key] then
    -- A request is stored as a lasting key with an empty task. A new request expires after `span`, and has no job ids yet.
    local member = Lasting.find('', key)
    requests[key] = member and Lasting.request(member) or {'', key, first, now, now + span, digest, {}}
  end
  local request = requests[key]
  local ids = request[REQUEST_JOBS]
  -- Add the job only if it is not a repeat. `first` is the id of the first job of this job's request, so it differs from the
  -- stored id if the whole request is repeated. If only the insert is repeated, the job's position is already filled.
  if request[REQUEST_ID] == first and position == #ids then
    ids[position + 1] = add_one(new) or new[NEW_ID]
    changed[key] = request
  end
  local id = ids[position + 1] or ids[#ids]
  return id ~= new[NEW_ID] and id
end

local collided = collision()
if collided or dry_run then return done(pack(collided or {})) end
local unknown = not parents_checked and unknown_parent()
if unknown then return done(pack(unknown)) end
for index, each in ipairs(batches) do add_plain(stored[index], keys[index], unpack(each, 1, 7)) end
local holders = {}
for number, new in ipairs(jobs) do
  local holder
  if new[NEW_REQUEST] then
    holder = add_call(new)
  else
    holder = add_one(new)
  end
  if holder then
    table.insert(holders, number - 1)
    table.insert(holders, holder)
  end
end
for _, request in pairs(changed) do Lasting.put(unpack(request)) end
return done(pack(holders))
