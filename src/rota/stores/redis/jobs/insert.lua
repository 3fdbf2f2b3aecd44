-- flags: allocates-memory
-- Insert jobs: [now, jobs, batches, dry_run, parents_checked]. A job that is already stored is left unchanged, and one whose unique key is held
-- is not added. If an id belongs to a different job, nothing is added and the result is that id. A dry run only checks for
-- that.
--
-- Each of `jobs` is from `records.encode_job`. `batches` has plain jobs grouped by their common fields, as [task,
-- queue, priority, run_at, delay, ids, lengths], with no repeated id. ARGV[2] is the concatenation of their headers (the packed
-- fields before CREATED), which have the given lengths. Returns a flat list of indexes into `jobs` and the ids that hold those
-- jobs' keys; or, if a parent is unknown, -1 and the indexes of the job and the parent.

local jobs, batches, dry_run, parents_checked = unpack(input, 2, 5)

local heads, head_at = ARGV[2], 1

-- Return the first id that belongs to a different job. Reads all ids, so `job_cache` is complete afterwards.
local function collision()
  local at = 1
  for _, each in ipairs(batches) do
    local ids, lengths = unpack(each, 6, 7)
    fetch(ids)
    for number, id in ipairs(ids) do
      if job_cache[id] then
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

local function unknown_parent()
  local earlier = {}
  for number, new in ipairs(jobs) do
    for n, link in ipairs(not job_cache[new[NEW_ID]] and new[NEW_AFTER] or {}) do
      if not (earlier[link[PARENT]] or load(link[PARENT]) or lasting_holder(new)) then return {-1, number - 1, n - 1} end
    end
    earlier[new[NEW_ID]] = true
  end
end

local function add_plain(task, queue, priority, run_at, delay, ids, lengths)
  local due = run_at or now + delay
  local state = due > now and 'scheduled' or 'queued'
  local tail = pack(now, state, due)
  local key = state == 'queued' and waitlist_key('queued', queue, priority) or SCHEDULED
  local added, band = 0, state == 'queued' and 'queued:' .. priority .. ':' .. queue
  for number, id in ipairs(ids) do
    local head = heads:sub(head_at, head_at + lengths[number] - 1)
    head_at = head_at + lengths[number]
    if not job_cache[id] then
      unsaved[id] = PLAIN_HEAD .. head .. tail
      add(key, due, id)
      if band then Turns.join(band, nil, due, id) end
      add(ALL, 0, id)
      added = added + 1
    end
  end
  count_many(queue, task, state, added)
  if added > 0 then notify() end
end

local REQUEST = 21
local requests, changed = {}, {}

-- Like `add_one`, for a call of a request. A request may span several scripts of one transaction.
local function add_call(new)
  local key, digest, first, position, span = unpack(new[REQUEST])
  if not requests[key] then
    local member = Lasting.find('', key)
    requests[key] = member and Lasting.request(member) or {'', key, first, now, now + span, digest, {}}
  end
  local ids = requests[key][7]
  if requests[key][3] == first and position == #ids then
    ids[position + 1], changed[key] = add_one(new) or new[NEW_ID], requests[key]
  end
  local id = ids[position + 1] or ids[#ids]
  return id ~= new[NEW_ID] and id
end

local collided = collision()
if collided or dry_run then return done(pack(collided or {})) end
local unknown = not parents_checked and unknown_parent()
if unknown then return done(pack(unknown)) end
for _, each in ipairs(batches) do add_plain(unpack(each, 1, 7)) end
local holders = {}
for number, new in ipairs(jobs) do
  local taken = (new[REQUEST] and add_call or add_one)(new)
  if taken then
    table.insert(holders, number - 1)
    table.insert(holders, taken)
  end
end
for _, request in pairs(changed) do Lasting.put(unpack(request)) end
return done(pack(holders))
