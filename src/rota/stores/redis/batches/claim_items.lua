-- flags: none
-- Claim the items of an `ItemClaim`: [now, worker, group, own, queue, pause names, attempts, limit, max_bytes, spared], where
-- the group is [id, size, wait]. Returns the jobs.

local ITEM_PAGE, MAX_PASSED_ITEMS = 1000, 1000

local worker, terms, own, queue, names, attempts, limit, bytes_left, spared = unpack(input, 2, 10)
local group, size, wait = unpack(terms)
local key, claimed, template = items_key(group, attempts), {}, claim_template(worker)

local leader = call('GET', Batches.leader_key(group))
for _, id in ipairs(own) do
  if id == leader then call('DEL', Batches.leader_key(group)) end
end
if call('HEXISTS', WORKERS, worker) == 0 or #unpaused(names) < #names then limit = 0 end

-- Items that must stay are passed over, up to a bound.
local ids, passed = {true}, 0
while #claimed < limit and bytes_left > 0 and #ids > 0 and passed < MAX_PASSED_ITEMS do
  flush()
  ids = call('ZRANGEBYSCORE', key, '-inf', now + wait, 'LIMIT', passed, math.min(limit - #claimed + passed, ITEM_PAGE))
  fetch(ids)
  for _, id in ipairs(ids) do
    if #claimed == limit or bytes_left <= 0 then break end
    local job = load(id)
    if not job or job[BATCH] ~= group or job[WORKER] or FINAL[job[STATE]] or job[CLAIM] - job[EXCUSED] ~= attempts then
      remove(key, id) -- an earlier release has changed it
    elseif job[QUEUE] ~= queue or (job[SPARED] or 0) ~= spared or job[DUE] > now + wait
      or (job[STATE] == 'scheduled' and job[DUE] > now + Batches.wait_of(id, job)) then
      passed = passed + 1
    else
      unindex_job(id, job)
      job[STATE], job[DUE] = 'queued', math.min(now, job[DUE])
      claimed[#claimed + 1] = claim_unindexed(worker, id, job, template)
      bytes_left = bytes_left - (job[ARGS] == true and #claimed[#claimed] or #job[ARGS])
      if id == leader then call('DEL', Batches.leader_key(group)) end
    end
  end
end
Batches.start_full(group, size, wait)
return done(list(claimed))
