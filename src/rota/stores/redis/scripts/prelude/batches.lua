-- Starting a full batch before its wait is over.

-- Return the key that names the item which was queued early, until it has collected its call.
local function leader_key(group) return base .. ':batch_leader:' .. group end

-- If `size` new items of a group wait, and no item is on its way to collect them, queue the oldest.
local function start_full_batch(group, size, wait)
  flush()
  local key = items_key(group, 0)
  if call('ZCOUNT', key, '-inf', now + wait) < size then return end
  local id = call('ZRANGE', key, 0, 0)[1]
  local job, leader = load(id), call('GET', leader_key(group))
  leader = leader and load(leader)
  if not job or job[STATE] ~= 'scheduled' or job[CLAIM] > 0 or (leader and leader[STATE] == 'running') then return end
  unindex_job(id, job)
  job[STATE], job[DUE] = 'queued', math.min(now, job[DUE])
  index_job(id, job)
  save(id, job)
  call('SET', leader_key(group), id, 'PX', math.ceil(wait / 1000) + 60000)
end
