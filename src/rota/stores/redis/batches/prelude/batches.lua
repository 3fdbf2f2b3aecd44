-- Starting a full batch before its wait is over.
-- An item is scheduled for the end of its wait. When a group has enough items for a batch, the oldest item is queued early.
-- That item is the *leader*: the worker that claims it collects the other items with `claim_items`.

-- The highest `Completion.slack`, in microseconds.
local LONGEST_SLACK = 500000

local Batches = {waits = {}} -- `waits` caches the wait that `Batches.wait_of` has parsed from each context

-- Return the key that holds the id of a group's leader, until the leader's call has collected its items.
function Batches.leader_key(group) return base .. ':batch_leader:' .. group end

-- Return how much later than its own time a job is due. An item's *own time* is the time at which it would be due without its
-- batch. The result is 0 for a job that is not an item.
-- An item that has never been claimed is delayed by the wait in its own context. The wait is read for each item, because
-- earlier releases put items with different waits in one group.
-- A requeued item is delayed by its `Completion.slack`, which is DUE minus NOT_BEFORE. A difference above LONGEST_SLACK is
-- ignored, because it comes from a NOT_BEFORE that an earlier release has not cleared.
function Batches.wait_of(id, job)
  if not job[BATCH] then return 0 end
  if job[CLAIM] > 0 then
    local slack = job[NOT_BEFORE] and job[DUE] - job[NOT_BEFORE]
    if slack and slack > 0 and slack <= LONGEST_SLACK then return slack end
    return 0
  end
  local context = text_of(id, job, CONTEXT)
  if not context then return 0 end
  if not Batches.waits[context] then
    -- An item's context begins with its group's id, size and wait.
    Batches.waits[context] = tonumber(context:match('^{"rota%.batch":%["%x+",%d+,(%d+)') or 0)
  end
  return Batches.waits[context]
end

-- Queue a group's oldest item as the leader, if `size` items are waiting and the group has no leader yet. Only the items that
-- have used no attempt count.
function Batches.start_full(group, size, wait)
  flush()
  local key = items_key(group, 0)
  -- An item is due `wait` after its own time, so this counts the items whose own time has come.
  if call('ZCOUNT', key, '-inf', now + wait) < size then return end
  local id = call('ZRANGE', key, 0, 0)[1]
  local job = load(id)
  local leader_id = call('GET', Batches.leader_key(group))
  local leader = leader_id and load(leader_id)
  -- A running leader is about to collect the items.
  if leader and leader[STATE] == 'running' and leader[BATCH] == group then return end
  -- If the oldest item is already queued or held, it will collect the others. An item that has been claimed before does not
  -- lead.
  if not job or job[STATE] ~= 'scheduled' or job[CLAIM] > 0 then return end
  -- The oldest item's own time must have come.
  if job[DUE] > now + Batches.wait_of(id, job) then return end
  unindex_job(id, job)
  job[STATE], job[DUE] = 'queued', math.min(now, job[DUE])
  index_job(id, job)
  save(id, job)
  -- The key expires a minute after the wait, in case the leader never collects its items. PX takes milliseconds.
  call('SET', Batches.leader_key(group), id, 'PX', math.ceil(wait / 1000) + 60000)
end

local grown_groups = {} -- the size and the wait of each group that has gained an item

-- Note that an item has begun to wait for its batch. If the batch is full at the end of the script, it starts then.
function Batches.note_item(id, job)
  if grown_groups[job[BATCH]] then return end
  local context = text_of(id, job, CONTEXT) or ''
  local size, wait = context:match('^{"rota%.batch":%["%x+",(%d+),(%d+)')
  grown_groups[job[BATCH]] = size and {tonumber(size), tonumber(wait)}
  -- `done` calls `before_done` at the end of the script.
  before_done = function ()
    for group, terms in pairs(grown_groups) do Batches.start_full(group, unpack(terms)) end
  end
end
