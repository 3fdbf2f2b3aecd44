-- Passing freed permits to held jobs. `rota.rules.limits.handover` defines and explains the rule.

local Handover = {}

local MAX_DUE_PARTITIONS = 100

function Handover.in_claim_order(one, other)
  if one.job[PRIORITY] ~= other.job[PRIORITY] then return one.job[PRIORITY] > other.job[PRIORITY] end
  if one.job[DUE] ~= other.job[DUE] then return one.job[DUE] < other.job[DUE] end
  return one.id < other.id
end

-- Return a partition's numbers by field, and the names of its waitlists.
function Handover.read(partition)
  local fields, waitlist_names, flat = {}, {}, call('HGETALL', partition_key(partition))
  for at = 1, #flat, 2 do
    fields[flat[at]] = tonumber(flat[at + 1])
    if flat[at]:find('\0', 1, true) then waitlist_names[#waitlist_names + 1] = flat[at] .. '\0' .. partition end
  end
  return fields, waitlist_names
end

-- Return the first held jobs of the freed and the due partitions, and the first queued jobs, in claim order; nil if a job key
-- was deleted.
function Handover.first_waiting(freed, due, queues, limit)
  local ids = peek_waitlists('queued', queues, limit)
  for _, partition in ipairs(due) do ids[#ids + 1] = peek_waitlists('held', (select(2, Handover.read(partition))), 1)[1] end
  for _, status in pairs(freed) do
    for _, id in ipairs(status.free > 0 and peek_waitlists('held', status.waitlists, math.min(status.free, limit)) or {}) do
      ids[#ids + 1] = id
    end
  end
  fetch(ids)
  local waiting = {}
  for number, id in ipairs(ids) do
    local job = load(id)
    if not job or (job[STATE] ~= 'held' and job[STATE] ~= 'queued') then return nil end
    waiting[number] = {id = id, job = job}
  end
  table.sort(waiting, Handover.in_claim_order)
  return waiting
end

-- Take the partitions that hold jobs and are under these limits out of `to_recheck`, and return their state.
function Handover.take_freed(limits)
  local candidates, freed, terms = {}, {}, {}
  for partition in pairs(to_recheck) do
    if limits[Partitions.split(partition)] then candidates[#candidates + 1], to_recheck[partition] = partition, nil end
  end
  flush()
  Partitions.flush()
  for _, partition in ipairs(candidates) do
    local fields, waitlist_names = Handover.read(partition)
    if fields.held then
      local name, key = Partitions.split(partition)
      if not terms[name] then
        terms[name] = {size = tonumber(call('HGET', LIMITS, name)) or limits[name][1], tasks = {}}
        for _, task in ipairs(limits[name][2]) do terms[name].tasks[task] = true end
      end
      local size = tonumber(Partitions.key_size(name, key) or '') or terms[name].size
      freed[partition] = {
        free = size - (fields.running or 0), tasks = (fields.closed or 0) > now and {} or terms[name].tasks,
        waitlists = waitlist_names,
      }
    end
  end
  return freed, #candidates
end

-- Pass the permits that this script has freed to at most `limit` jobs: `terms` is [names, limits], as in `Handover`. Returns
-- the jobs' replies and their partitions. A partition that is left with capacity is marked for a recheck.
function Handover.run(worker, queues, limit, terms)
  local claimed, permits, served, due = {}, {}, {}, {}
  local freed, total = Handover.take_freed(terms[2])
  local blocked = not next(freed) or limit == 0 or call('HEXISTS', WORKERS, worker) == 0
  for _, partition in ipairs(blocked and {} or Limits.due_partitions(terms[1], worker, total + MAX_DUE_PARTITIONS + 1)) do
    if not freed[partition] then due[#due + 1] = partition end
  end
  blocked = blocked or #due > MAX_DUE_PARTITIONS
  for _, queue in ipairs(queues) do served[queue] = true end
  for _, each in ipairs(not blocked and Handover.first_waiting(freed, due, queues, limit) or {}) do
    local id, job, permit = each.id, each.job, each.job[PARTITION]
    local partition = permit and Partitions.name(permit)
    local status = freed[partition]
    if #claimed == limit or not status then break end
    if status.free > 0 then
      if not (status.tasks[job[TASK]] and served[job[QUEUE]]) then break end
      if job[STATE] == 'held' then
        waitlist_remove('held', held_waitlist(job), job[PRIORITY], id)
        Partitions.count_held(partition, job[QUEUE], job[TASK], -1)
      else
        waitlist_remove('queued', job[QUEUE], job[PRIORITY], id)
      end
      status.free = status.free - 1
      permits[#claimed + 1] = permit
      claimed[#claimed + 1] = claim_job(worker, id, job, {permits = {permit}})
    end
  end
  for partition, status in pairs(freed) do
    if status.free > 0 then Partitions.request_recheck(partition) end
  end
  return claimed, permits
end
