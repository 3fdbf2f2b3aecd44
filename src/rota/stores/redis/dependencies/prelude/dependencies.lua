-- Linking a job to its parents and to its sequence, and updating its links when it is retried. `links.lua` describes links,
-- their counters and their names, and defines the terms *follower*, *predecessor*, *wait* and *mark*.

local Dependencies = {}

-- If a parent has ended, return its outcome, its result and its reason. The result is nil unless `with_result` is set. A
-- missing parent counts as cancelled. If the parent is unfinished, mark it as awaited and return nil.
function Dependencies.await_parent(parent, with_result)
  local job = load(parent)
  if not job then return 'cancelled', nil, 'deleted' end
  if FINAL[job[STATE]] then
    local result, reason
    if job[STATE] ~= 'succeeded' then reason = text_of(parent, job, REASON) or nil end
    if with_result then result = text_of(parent, job, RESULT) or nil end
    return job[STATE], result, reason
  end
  call('HSET', AWAITED, parent, 1)
  any_awaited = true
end

-- Link an unsaved job to a parent. The job waits for the link if the parent is unfinished. The job also waits if the parent has
-- ended in a way that cancels the job. In that case `promote` later counts the link and cancels the job.
function Dependencies.link_parent(id, job, name, n, parent, strict, output)
  -- The three results of `await_parent` become the link's OUTCOME, LINK_RESULT and LINK_REASON.
  local link = {parent, strict, output, Dependencies.await_parent(parent, output)}
  Links.add(id, name, n, link)
  job[LINKED] = true
  local cancels = strict and link[OUTCOME] and link[OUTCOME] ~= 'succeeded'
  if cancels then Links.add_work(COUNT, id, Links.field(name, n)) end
  if cancels or not link[OUTCOME] then Links.add_wait(job) end
end

-- Link a job to the unfinished or halted job before it in its sequence, in place of any earlier such link. Returns whether the
-- job has such a predecessor.
function Dependencies.link_predecessor(id, job)
  local key = Links.sequence_key(job[SEQUENCE])
  -- Each round either returns or removes one stale entry from the sequence.
  while true do
    local rank = call('ZRANK', key, id)
    if not rank or rank == 0 then return false end
    local before = call('ZRANGE', key, rank - 1, rank - 1)[1]
    local other = load(before)
    if other and Links.holds_place(other) then
      local old = Links.load(id, PREDECESSOR_FIELD)
      if old then Links.remove(id, PREDECESSOR_FIELD, old) end
      Dependencies.await_parent(before)
      -- The link is not strict and takes no output. Its field is PREDECESSOR_FIELD.
      Links.add(id, '', 0, {before, false, false})
      job[LINKED] = true
      Links.add_wait(job)
      return true
    end
    call('ZREM', key, before) -- a stale entry: that job's Redis key was deleted, or an older process ended the job
  end
end

-- Put a job at the end of its sequence. Returns whether it has a predecessor.
function Dependencies.join_sequence(id, job)
  local key = Links.sequence_key(job[SEQUENCE])
  local last_score = tonumber(call('ZREVRANGE', key, 0, 0, 'WITHSCORES')[2]) or 0
  call('ZADD', key, last_score + 1, id)
  return Dependencies.link_predecessor(id, job)
end

-- Link a new, unindexed job. `after` is a list of [parent, strict, output].
function Dependencies.link_new_job(id, job, after, sequence)
  require_version(WORKFLOWS_VERSION)
  job[SEQUENCE] = sequence
  if sequence then Dependencies.join_sequence(id, job) end
  for n, each in ipairs(after or {}) do
    local parent, strict, output = unpack(each, 1, 3)
    Dependencies.link_parent(id, job, '', n, parent, strict, output)
  end
  if job[WAITS] then Links.make_waiting(job) end
end

-- The suffixes of link names that have these tags of `rota.rules.steps.names`.
local SIGNAL, GATHER, STREAM = '\31signal\0310', '\31gather\0310', '\31stream\0310'

-- Return the suffix of a link's name, such as SIGNAL, or nil if the name does not end in a tag with the number 0.
function Dependencies.tag_of(field) return Links.name(field):match('\31%l+\0310$') end

-- Delete a job's steps, signals and stream items, and stop waiting for its children. With a set of `names`, delete only the
-- links that have those names. Returns the ids of the children that had not finished.
-- The last item of a stream stays without its value, so that no item number is used twice.
function Dependencies.drop_steps(id, job, names)
  local counts, unfinished = Links.counts_key(id), {}
  Links.each(id, function (field, link)
    local name = Links.name(field)
    if name == '' or (names and not names[name]) then return end
    if Dependencies.tag_of(field) == STREAM and field == Links.field(name, call('HGET', counts, name .. '\0last')) then
      link[LINK_RESULT] = nil
      return Links.save(id, field, link)
    end
    Links.remove(id, field, link)
    if not link[PARENT] then return end
    -- The job still waits for this link if the child is unfinished, or if `promote` had work pending on the link.
    local pending = call('ZREM', LINK_WORK, COUNT .. id .. field, ARM .. id .. field, RETRY_CHILD .. id .. field) > 0
    if not link[OUTCOME] then unfinished[#unfinished + 1] = link[PARENT] end
    if pending or not link[OUTCOME] then Links.remove_wait(job) end
  end)
  for _, field in ipairs(call('HKEYS', counts)) do
    local name = Links.name(field)
    if name ~= '' and Dependencies.tag_of(field) ~= STREAM and (not names or names[name]) then call('HDEL', counts, field) end
  end
  return unfinished
end

-- Delete the values of ranges of stream items, each [name, first, last]. The items' links stay, so that readers find no gap.
function Dependencies.clear_items(id, ranges)
  for _, range in ipairs(ranges) do
    local name, first, last = unpack(range, 1, 3)
    for n = first, last do
      local field = Links.field(name, n)
      local link = Links.load(id, field)
      if link then
        link[LINK_RESULT] = nil
        Links.save(id, field, link)
      end
    end
  end
end

-- Delete links 0 and 1 of a name, and their counters. The links are either a mark, or a wait (link 0) and its signal (link 1).
function Dependencies.delete_named(id, name)
  call('HDEL', Links.key(id), Links.field(name, 0), Links.field(name, 1))
  call('HDEL', Links.counts_key(id), name .. '\0order', name .. '\0last')
end

-- The suffix of the name of a mark on a signal whose value did not fit its type.
local REJECTED = '\31rejected\0310'

-- Delete the signals that a job rejected, with their waits and marks.
function Dependencies.drop_rejected(id)
  for _, field in ipairs(call('HKEYS', Links.counts_key(id))) do
    local name = Links.name(field)
    if name:sub(-#REJECTED) == REJECTED then
      Dependencies.delete_named(id, name)
      Dependencies.delete_named(id, name:sub(1, -#REJECTED - 1) .. SIGNAL)
    end
  end
end

-- MISSING is the reason of a link whose child is gone. The others are suffixes that turn a name into the name of a mark on it:
-- - CAUGHT: the task caught the step's error.
-- - RUNS_ONCE: the step is a gather, and one of its children runs at most once.
-- - LEADS_TO_ONCE: the step is a gather, and a descendant of one of its children runs at most once.
-- `rota.rules.dependencies` has the same values.
local MISSING = 'it is no longer stored, so it has to be enqueued again'
local CAUGHT, RUNS_ONCE = '\31error\0310', '\31once\0310'

local LEADS_TO_ONCE = '\31once\0311'

-- Return whether a job has the mark with this name. A mark is stored as link 0 or as link 1.
function Dependencies.has_mark(id, name)
  return Links.has(id, name, 0) or Links.has(id, name, 1)
end

-- Call this when a job that runs at most once starts. The gather that enqueued the job gets the mark RUNS_ONCE. The loop then
-- climbs to the job that owns that gather, and so on upwards, and gives each gather above the mark LEADS_TO_ONCE. It stops at a
-- job that no gather has enqueued, or at a gather that already has the mark.
function Dependencies.mark_gathers(child)
  local mark = RUNS_ONCE
  while child do
    local members = call('ZRANGE', Links.followers_key(child), 0, -1)
    child = nil
    for _, member in ipairs(members) do
      local id, field = Links.split_follower(member)
      local name = Links.name(field)
      -- A link with a name belongs to a gather of the job `id`. That job is the `child` of the next round.
      if name ~= '' and not Links.find(id, name .. mark, 1) then
        Links.add(id, name .. mark, 1, {nil, false, false, 'succeeded'})
        child = id
      end
    end
    mark = LEADS_TO_ONCE
  end
end

-- Return whether a retry repeats a child that ended like this: the child did not succeed, or its result was dropped. A success
-- with a reason but no result is one whose result was dropped.
function Dependencies.is_repeated(outcome, result, reason) return outcome ~= 'succeeded' or (not result and reason ~= nil) end

-- Set the outcome of a retried job's link whose parent is no longer stored. The first case that fits applies:
-- 1. The link leads to a child that the retry would repeat, and its gather has neither RUNS_ONCE nor LEADS_TO_ONCE. The link is
--    cancelled with the reason MISSING, which makes the job enqueue the child again.
-- 2. The parent has a kept outcome. The link gets that outcome.
-- 3. The link has no outcome yet. It is cancelled with the reason 'deleted'.
-- Otherwise the link stays as it is.
function Dependencies.restore_outcome(id, field, link)
  local kept = call('HGET', Links.kept_key(link[PARENT]), 'outcome')
  local outcome, result, reason
  if kept then outcome, result, reason = unpack(cmsgpack.unpack(kept), 2, 4) end -- the first value is the task
  local name = Links.name(field)
  local replaceable = name ~= '' and not Dependencies.has_mark(id, name .. RUNS_ONCE)
    and not Dependencies.has_mark(id, name .. LEADS_TO_ONCE)
  if replaceable and Dependencies.is_repeated(outcome or link[OUTCOME], result, reason) then
    Links.set_outcome(id, field, link, 'cancelled', nil, MISSING)
  elseif kept then
    Links.set_outcome(id, field, link, outcome, result, reason)
  elseif not link[OUTCOME] then
    Links.set_outcome(id, field, link, 'cancelled', nil, 'deleted')
  end
end

-- Delete a retried job's wait (link 0) and the record of its timeout (link 1), so that the job begins the wait again. The wait
-- stays if link 1 is a signal that came, or if the task caught the timeout's error. `tag` is the suffix of the wait's name.
-- Returns whether the wait was deleted.
function Dependencies.drop_wait(id, name, tag)
  local signal = Links.find(id, name, 1)
  if signal and signal[OUTCOME] == 'succeeded' then return false end
  if Links.find(id, name:sub(1, -#tag - 1) .. CAUGHT, 0) then return false end
  Dependencies.delete_named(id, name)
  return true
end

-- Return whether the job `first`, or a job that it waits for directly or indirectly, is behind another job in a sequence.
-- Callers use this to avoid a deadlock. A retried job joins its sequence at the end, so it can be behind one of its own
-- followers. If this function returns false, `first` cannot be waiting for any of its followers.
function Dependencies.is_behind_in_sequence(first)
  local seen, ids = {[first] = true}, {first}
  for _, id in ipairs(ids) do -- the loop appends the parents that it finds
    local job = load(id)
    if job and job[SEQUENCE] and (call('ZRANK', Links.sequence_key(job[SEQUENCE]), id) or 0) > 0 then return true end
    Links.each(id, function (field, link)
      if Links.name(field) == '' and link[PARENT] and not link[OUTCOME] and not seen[link[PARENT]] then
        seen[link[PARENT]] = true
        ids[#ids + 1] = link[PARENT]
      end
    end)
  end
  return false
end

-- The results of `Debounce.newest` in this script, by the job that was passed.
local newest_debounced = {}

-- If a retried job's strict link leads to a debounced parent that failed or was cancelled, that parent would cancel the job
-- again. Point such a link at the newest job with the parent's debounce key.
function Dependencies.follow_newest(id, field, link)
  local parent_id = link[PARENT]
  local parent = link[STRICT] and load(parent_id)
  if not (parent and parent[DEBOUNCE_KEY] and (parent[STATE] == 'failed' or parent[STATE] == 'cancelled')) then return end
  newest_debounced[parent_id] = newest_debounced[parent_id] or Debounce.newest(parent_id, parent)
  if newest_debounced[parent_id] ~= parent_id then Links.set_parent(id, field, link, newest_debounced[parent_id]) end
end

-- The links that this script has reopened, each as [kind of work, job, field].
local reopened_links = {}

-- Reopen one link of a retried job, unless the link's outcome remains valid. To reopen a link is to clear its outcome, so that
-- the job waits for it again. Returns whether the job must wait for the link.
-- The link leads to one of the job's own parents or to a child of one of its steps. In both cases `parent` below is that other
-- job.
function Dependencies.reopen_link(id, job, field, link)
  local name = Links.name(field)
  local is_child = name ~= ''
  local was_caught = link[OUTCOME] and Links.has(id, name .. CAUGHT, 0)
  if was_caught then return false end
  if not is_child then Dependencies.follow_newest(id, field, link) end
  -- Whether this retry may retry the child too.
  local repeats = is_child and not Dependencies.has_mark(id, name .. RUNS_ONCE)
  local parent = load(link[PARENT])
  if not parent then
    Dependencies.restore_outcome(id, field, link)
    if link[OUTCOME] == 'succeeded' then return false end
    Links.add_work(COUNT, id, field)
    return true
  end
  -- A halted job has kept its place at the front of its sequence, so an unfinished parent may have joined behind it.
  if Links.is_halted(job) and not is_child and not FINAL[parent[STATE]] and Dependencies.is_behind_in_sequence(link[PARENT]) then
    return false -- the parent may be waiting behind this job, so waiting for it could deadlock
  end
  -- A success remains valid, but the parent may have run again since and have another result.
  if link[OUTCOME] == 'succeeded' and not Dependencies.is_repeated(parent[STATE], parent[RESULT], parent[REASON]) then
    local result = link[OUTPUT] and text_of(link[PARENT], parent, RESULT) or nil
    if result ~= link[LINK_RESULT] then Links.set_outcome(id, field, link, 'succeeded', result) end
    return false
  end
  local kind = repeats and RETRY_CHILD or ARM
  Links.set_outcome(id, field, link)
  Links.add_work(kind, id, field)
  reopened_links[#reopened_links + 1] = {kind, id, field}
  return true
end

-- Call this for a finished, unindexed job that is being retried. It makes the job wait again for the parents that have not
-- succeeded. The parents may be retried too, so their states are examined later, by `Settle.arm_reopened_links` or `promote`.
-- Returns whether the job must wait before it runs.
function Dependencies.link_again(id, job)
  -- `listens` becomes true if the wait of a gather is deleted. Only a gather that can end early has such a wait. The job must
  -- run to begin that wait again, so its children alone do not keep it from running.
  -- `has_parents` becomes true if the job waits for a parent or predecessor of its own. These always keep it from running.
  local listens, has_parents = false, false
  Links.each(id, function (field, link)
    local tag = Dependencies.tag_of(field)
    if tag == STREAM then return end
    call('ZREM', LINK_WORK, COUNT .. id .. field)
    if field == PREDECESSOR_FIELD then
      Links.remove(id, field, link)
    elseif not link[PARENT] then
      local dropped = (tag == SIGNAL or tag == GATHER) and Dependencies.drop_wait(id, Links.name(field), tag)
      if dropped and tag == GATHER then listens = true end
    elseif Dependencies.reopen_link(id, job, field, link) then
      Links.add_wait(job)
      if Links.name(field) == '' then has_parents = true end
    end
  end)
  if Links.is_halted(job) then -- it has kept its place in the sequence, and its successor's link is still open
    call('SREM', HALTED, id)
    call('HSET', AWAITED, id, 1)
    any_awaited = true
  elseif job[SEQUENCE] and Dependencies.join_sequence(id, job) then
    has_parents = true
  end
  return job[WAITS] ~= nil and (has_parents or not listens)
end

-- Return the set of the link names whose outcomes a job may still need: the name of its last step, and the names of the steps
-- that have unfinished children. For a job without steps, the set has the empty name, which stands for its own parents.
function Dependencies.current_names(id)
  local flat = call('HGETALL', Links.counts_key(id))
  local counts = {}
  for at = 1, #flat, 2 do counts[flat[at]] = tonumber(flat[at + 1]) end
  local names = {}
  local last, last_order = '', 0
  for field, number in pairs(counts) do
    local name = Links.name(field)
    if field == name .. '\0order' then
      if number > last_order then last, last_order = name, number end
      local ended = (counts[name .. '\0succeeded'] or 0) + (counts[name .. '\0failed'] or 0)
      names[name] = (counts[name .. '\0total'] or 0) > ended
    end
  end
  names[last] = true
  return names
end

-- The finished jobs that this script has retried: a list of their ids, and a set.
local retried_jobs, was_retried = {}, {}

-- Return the links whose parent is in `retried_jobs` and whose follower must wait for that parent again. Each is [follower's
-- id, field, link]. Followers that are running or have finished are left alone.
function Dependencies.links_to_reopen()
  local names = {} -- `Dependencies.current_names`, by follower
  local reopened = {}
  for _, parent in ipairs(retried_jobs) do
    local behind -- whether the parent is behind another job in a sequence; nil if unread
    local members = {}
    if not FINAL[load(parent)[STATE]] then members = call('ZRANGE', Links.followers_key(parent), 0, -1) end
    for _, member in ipairs(members) do
      local id, field = Links.split_follower(member)
      local job = field ~= PREDECESSOR_FIELD and load(id)
      local link = job and job[STATE] ~= 'running' and not FINAL[job[STATE]] and Links.load(id, field)
      if link and link[OUTCOME] then
        names[id] = names[id] or Dependencies.current_names(id)
        -- Whether the follower has a sequence or followers of its own, so that other jobs may be waiting for it.
        local awaited = job[SEQUENCE] or call('EXISTS', Links.followers_key(id)) == 1
        if awaited and behind == nil then behind = Dependencies.is_behind_in_sequence(parent) end
        local needs_parent = was_retried[id] or names[id][Links.name(field)]
        local may_deadlock = awaited and behind -- the parent may be waiting for this follower
        if needs_parent and not may_deadlock then reopened[#reopened + 1] = {id, field, link} end
      end
    end
  end
  return reopened
end

-- Make the followers of each job in `retried_jobs` wait for that job again. `rota.stores.base.dependencies` has the rules.
function Dependencies.reopen_followers()
  for _, each in ipairs(Dependencies.links_to_reopen()) do
    local id, field, link = unpack(each)
    local job = load(id)
    unindex_job(id, job)
    if not (Links.is_waiting(job) or job[LISTENING]) then Links.make_waiting(job) end
    -- A link that was not counted yet is still included in the job's WAITS.
    local was_counted = call('ZREM', LINK_WORK, COUNT .. id .. field) == 0
    if was_counted then Links.add_wait(job) end
    Links.set_outcome(id, field, link)
    Dependencies.await_parent(link[PARENT])
    index_job(id, job)
    save(id, job)
  end
  retried_jobs = {}
end

-- Record in the required version that the store has a link of this name. The name of a wait for a signal ends in SIGNAL.
local function note_link(name) require_version(name:sub(-#SIGNAL) == SIGNAL and SIGNALS_VERSION or WORKFLOWS_VERSION) end
