-- Linking a job to its parents and to its sequence.

-- Return the outcome, result and reason of a parent that has ended. Mark any other as awaited, and return nil.
local function await_parent(parent, with_result)
  local job = load(parent)
  if not job then return 'cancelled', nil, 'deleted' end
  if FINAL[job[STATE]] then
    local function stored(field) return job[field] == true and call('HGET', texts_key(parent), field) or job[field] end
    return job[STATE], with_result and stored(RESULT) or nil, job[STATE] ~= 'succeeded' and stored(REASON) or nil
  end
  call('HSET', AWAITED, parent, 1)
  any_awaited = true
end

-- Link an unsaved job to a parent.
local function link_parent(id, job, name, n, parent, strict, output)
  local link = {parent, strict, output, await_parent(parent, output)}
  add_link(id, name, n, link)
  job[LINKED] = true
  local cancels = strict and link[OUTCOME] and link[OUTCOME] ~= 'succeeded'
  if cancels then add_link_work(COUNT, id, link_field(name, n)) end
  if cancels or not link[OUTCOME] then job[WAITS] = (job[WAITS] or 0) + 1 end
end

-- Link a job to the unfinished job before it in its sequence, in place of any earlier such link. Returns whether there is one.
local function link_predecessor(id, job)
  local key, field = sequence_key(job[SEQUENCE]), link_field('', 0)
  while true do
    local rank = call('ZRANK', key, id)
    if not rank or rank == 0 then return false end
    local before = call('ZRANGE', key, rank - 1, rank - 1)[1]
    local other = load(before)
    if other and not FINAL[other[STATE]] then
      local old = load_link(id, field)
      if old then remove_link(id, field, old) end
      link_parent(id, job, '', 0, before, false, false)
      return true
    end
    call('ZREM', key, before) -- its key was deleted, or an older process ended it
  end
end

local function join_sequence(id, job)
  local key = sequence_key(job[SEQUENCE])
  call('ZADD', key, (tonumber(call('ZREVRANGE', key, 0, 0, 'WITHSCORES')[2]) or 0) + 1, id)
  link_predecessor(id, job)
end

-- Link a new, unindexed job. `after` is a list of [parent, strict, output].
local function link_new_job(id, job, after, sequence)
  require_version(WORKFLOWS_VERSION)
  job[SEQUENCE] = sequence
  if sequence then join_sequence(id, job) end
  for n, each in ipairs(after or {}) do link_parent(id, job, '', n, each[1], each[2], each[3]) end
  if job[WAITS] then make_waiting(job) end
end

local function drop_steps(id)
  local counts = link_counts_key(id)
  each_link(id, function (field, link)
    if link_name(field) ~= '' then remove_link(id, field, link) end
  end)
  for _, field in ipairs(call('HKEYS', counts)) do
    if link_name(field) ~= '' then call('HDEL', counts, field) end
  end
end

-- The links that this script has reopened, each as [kind of work, job, field].
local reopened_links = {}

-- Make a finished, unindexed job that is retried wait again for the parents that had not succeeded. They are looked at later, by
-- `arm_reopened_links` or `promote`, because they may be retried too.
local function link_again(id, job)
  if job[LINKED] and job[STATE] == 'succeeded' then drop_steps(id) end
  each_link(id, function (field, link)
    call('ZREM', LINK_WORK, COUNT .. id .. field)
    if field == link_field('', 0) then return remove_link(id, field, link) end
    if not link[PARENT] or link[OUTCOME] == 'succeeded' then return end
    job[WAITS] = (job[WAITS] or 0) + 1
    if link[OUTCOME] and not load(link[PARENT]) then return add_link_work(COUNT, id, field) end
    set_outcome(id, field, link)
    local kind = link_name(field) == '' and ARM or RETRY_CHILD
    add_link_work(kind, id, field)
    reopened_links[#reopened_links + 1] = {kind, id, field}
  end)
  if job[SEQUENCE] then join_sequence(id, job) end
end
