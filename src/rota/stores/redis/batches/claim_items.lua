-- flags: none
-- Claim more items for one call of a batch task: [now, worker, group, own, queue, pause names, attempts, limit, max_bytes,
-- spared]. The arguments are those of `ItemClaim`, and the group is [id, size, wait]. Nothing is claimed if one of the pause
-- names is paused. Returns the claimed jobs.

local ITEM_PAGE, MAX_PASSED_ITEMS = 1000, 1000

local worker, terms, own, queue, pause_names, attempts, limit, bytes_left, spared = unpack(input, 2, 10)
local group, size, wait = unpack(terms)
local key = items_key(group, attempts)
local template = claim_template(worker)
local claimed = {}

-- Return whether an entry of the group's index is out of date: its job's Redis key was deleted, or a release without batches
-- changed the job and left the entry in the store.
local function is_stale(job)
  return not job or job[BATCH] ~= group or job[WORKER] or FINAL[job[STATE]] or job[CLAIM] - job[EXCUSED] ~= attempts
end

-- Return whether this call must leave an item alone: the item belongs in another call, or its own time has not come. A
-- scheduled item's own time is its due time without the delay of `Batches.wait_of`.
local function must_stay(id, job)
  if job[QUEUE] ~= queue or (job[SPARED] or 0) ~= spared or job[DUE] > now + wait then return true end
  return job[STATE] == 'scheduled' and job[DUE] > now + Batches.wait_of(id, job)
end

-- The leader is the item that `Batches.start_full` queued early. Once its call collects items, the group may get a new leader.
local leader = call('GET', Batches.leader_key(group))
for _, id in ipairs(own) do
  if id == leader then call('DEL', Batches.leader_key(group)) end
end
if call('HEXISTS', WORKERS, worker) == 0 or #unpaused(pause_names) < #pause_names then limit = 0 end

-- Items that must stay are passed over, up to a bound. They remain in the index, so `passed` is the offset of the next page.
local passed = 0
while #claimed < limit and bytes_left > 0 and passed < MAX_PASSED_ITEMS do
  flush()
  local page_size = math.min(limit - #claimed + passed, ITEM_PAGE)
  local ids = call('ZRANGEBYSCORE', key, '-inf', now + wait, 'LIMIT', passed, page_size)
  if #ids == 0 then break end
  fetch(ids)
  for _, id in ipairs(ids) do
    if #claimed == limit or bytes_left <= 0 then break end
    local job = load(id)
    if is_stale(job) then
      remove(key, id)
    elseif must_stay(id, job) then
      passed = passed + 1
    else
      unindex_job(id, job)
      job[STATE], job[DUE] = 'queued', math.min(now, job[DUE])
      local reply = claim_unindexed(worker, id, job, template)
      claimed[#claimed + 1] = reply
      local bytes = job[ARGS] == true and #reply or #job[ARGS] -- long arguments are in the reply, and not in the job
      bytes_left = bytes_left - bytes
      if id == leader then call('DEL', Batches.leader_key(group)) end
    end
  end
end
Batches.start_full(group, size, wait)
return done(list(claimed))
