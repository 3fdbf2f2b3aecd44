-- Linking a job to its parents and to its sequence.

local Dependencies = {}

-- Return the outcome, result and reason of a parent that has ended. Mark any other as awaited, and return nil.
function Dependencies.await_parent(parent, with_result)
  local job = load(parent)
  if not job then return 'cancelled', nil, 'deleted' end
  if FINAL[job[STATE]] then
    local reason = job[STATE] ~= 'succeeded' and text_of(parent, job, REASON) or nil
    return job[STATE], with_result and text_of(parent, job, RESULT) or nil, reason
  end
  call('HSET', AWAITED, parent, 1)
  any_awaited = true
end

-- Link an unsaved job to a parent.
function Dependencies.link_parent(id, job, name, n, parent, strict, output)
  local link = {parent, strict, output, Dependencies.await_parent(parent, output)}
  Links.add(id, name, n, link)
  job[LINKED] = true
  local cancels = strict and link[OUTCOME] and link[OUTCOME] ~= 'succeeded'
  if cancels then Links.add_work(COUNT, id, Links.field(name, n)) end
  if cancels or not link[OUTCOME] then job[WAITS] = (job[WAITS] or 0) + 1 end
end

-- Link a job to the unfinished or halted job before it in its sequence, in place of any earlier link. Returns whether there is one.
function Dependencies.link_predecessor(id, job)
  local key, field = Links.sequence_key(job[SEQUENCE]), Links.field('', 0)
  while true do
    local rank = call('ZRANK', key, id)
    if not rank or rank == 0 then return false end
    local before = call('ZRANGE', key, rank - 1, rank - 1)[1]
    local other = load(before)
    if other and Links.holds_place(other) then
      local old = Links.load(id, field)
      if old then Links.remove(id, field, old) end
      Dependencies.await_parent(before)
      Links.add(id, '', 0, {before, false, false})
      job[LINKED], job[WAITS] = true, (job[WAITS] or 0) + 1
      return true
    end
    call('ZREM', key, before) -- its key was deleted, or an older process ended it
  end
end

function Dependencies.join_sequence(id, job)
  local key = Links.sequence_key(job[SEQUENCE])
  call('ZADD', key, (tonumber(call('ZREVRANGE', key, 0, 0, 'WITHSCORES')[2]) or 0) + 1, id)
  return Dependencies.link_predecessor(id, job)
end

-- Link a new, unindexed job. `after` is a list of [parent, strict, output].
function Dependencies.link_new_job(id, job, after, sequence)
  require_version(job[HALT] and SIGNALS_VERSION or WORKFLOWS_VERSION)
  job[SEQUENCE] = sequence
  if sequence then Dependencies.join_sequence(id, job) end
  for n, each in ipairs(after or {}) do Dependencies.link_parent(id, job, '', n, each[1], each[2], each[3]) end
  if job[WAITS] then Links.make_waiting(job) end
end

-- The ends of the names with these tags of `rota.rules.steps.names`.
local SIGNAL, GATHER, STREAM = '\31signal\0310', '\31gather\0310', '\31stream\0310'

function Dependencies.tag_of(field) return Links.name(field):match('\31%l+\0310$') end

-- Delete a job's steps, signals and items, and stop waiting for its children. Returns the children that had not finished. The
-- last item of a stream stays without its value, so that no number is used twice. A set of `names` selects the links.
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
    local pending = call('ZREM', LINK_WORK, COUNT .. id .. field, ARM .. id .. field, RETRY_CHILD .. id .. field) > 0
    if not link[OUTCOME] then unfinished[#unfinished + 1] = link[PARENT] end
    if pending or not link[OUTCOME] then job[WAITS] = (job[WAITS] or 0) > 1 and job[WAITS] - 1 or nil end
  end)
  for _, field in ipairs(call('HKEYS', counts)) do
    local name = Links.name(field)
    if name ~= '' and Dependencies.tag_of(field) ~= STREAM and (not names or names[name]) then call('HDEL', counts, field) end
  end
  return unfinished
end

-- Delete the values of ranges of items, each [name, first, last]. Their links stay, so that readers find no gap.
function Dependencies.clear_items(id, ranges)
  for _, range in ipairs(ranges) do
    for n = range[2], range[3] do
      local field = Links.field(range[1], n)
      local link = Links.load(id, field)
      if link then
        link[LINK_RESULT] = nil
        Links.save(id, field, link)
      end
    end
  end
end

-- Delete a wait with its signal, or a mark.
function Dependencies.delete_named(id, name)
  call('HDEL', Links.key(id), Links.field(name, 0), Links.field(name, 1))
  call('HDEL', Links.counts_key(id), name .. '\0order', name .. '\0last')
end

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

-- The same as in `rota.rules.dependencies`.
local MISSING, CAUGHT, RUNS_ONCE = 'it is no longer stored, so it has to be enqueued again', '\31error\0310', '\31once\0310'

local LEADS_TO_ONCE = '\31once\0311'

function Dependencies.has_mark(id, name)
  return call('HEXISTS', Links.key(id), Links.field(name, 0)) == 1 or call('HEXISTS', Links.key(id), Links.field(name, 1)) == 1
end

-- Mark the gather that enqueued a job which runs at most once, and those above it.
function Dependencies.mark_gathers(child)
  local mark = RUNS_ONCE
  while child do
    local members = call('ZRANGE', Links.followers_key(child), 0, -1)
    child = nil
    for _, member in ipairs(members) do
      local id, name = member:sub(1, 32), Links.name(member:sub(33))
      if name ~= '' and not Links.load(id, Links.field(name .. mark, 1)) then
        Links.add(id, name .. mark, 1, {nil, false, false, 'succeeded'})
        child = id
      end
    end
    mark = LEADS_TO_ONCE
  end
end

-- Return whether a retry repeats a child that ended like this: it did not succeed, or its result was dropped.
function Dependencies.is_repeated(outcome, result, reason) return outcome ~= 'succeeded' or (not result and reason ~= nil) end

-- Give a retried job's link the last known outcome of its parent, which is gone.
function Dependencies.restore_outcome(id, field, link)
  local kept = call('HGET', Links.kept_key(link[PARENT]), 'outcome')
  local outcome, result, reason = unpack(kept and cmsgpack.unpack(kept) or {}, 2, 4)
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

-- Delete a retried job's wait and its timeout, unless a signal came or the error was caught. Returns whether it did.
function Dependencies.drop_wait(id, name, tag)
  local signal = Links.load(id, Links.field(name, 1))
  if signal and signal[OUTCOME] == 'succeeded' then return false end
  if Links.load(id, Links.field(name:sub(1, -#tag - 1) .. CAUGHT, 0)) then return false end
  Dependencies.delete_named(id, name)
  return true
end

-- Return whether a job, or one that it waits for, has a predecessor. Only then can it be waiting for its own follower.
function Dependencies.is_behind_in_sequence(first)
  local seen, ids = {[first] = true}, {first}
  for _, id in ipairs(ids) do -- grows
    local job = load(id)
    if job and job[SEQUENCE] and (call('ZRANK', Links.sequence_key(job[SEQUENCE]), id) or 0) > 0 then return true end
    Links.each(id, function (field, link)
      if Links.name(field) == '' and link[PARENT] and not link[OUTCOME] and not seen[link[PARENT]] then
        seen[link[PARENT]], ids[#ids + 1] = true, link[PARENT]
      end
    end)
  end
  return false
end

-- The results of `Debounce.newest` in this script, by the job that was passed.
local newest_debounced = {}

-- Point a retried job's link at the newest job of its parent's debounce key, if that parent would cancel it again.
function Dependencies.follow_newest(id, field, link)
  local parent_id = link[PARENT]
  local parent = link[STRICT] and load(parent_id)
  if not (parent and parent[DEBOUNCE_KEY] and (parent[STATE] == 'failed' or parent[STATE] == 'cancelled')) then return end
  newest_debounced[parent_id] = newest_debounced[parent_id] or Debounce.newest(parent_id, parent)
  if newest_debounced[parent_id] ~= parent_id then Links.set_parent(id, field, link, newest_debounced[parent_id]) end
end

-- The links that this script has reopened, each as [kind of work, job, field].
local reopened_links = {}

-- Make a finished, unindexed job that is retried wait again for the parents that have not succeeded. They are looked at later, by
-- `Settle.arm_reopened_links` or `promote`, because they may be retried too. Returns whether the job must wait before it runs.
function Dependencies.link_again(id, job)
  local listens, has_parents = false, false
  Links.each(id, function (field, link)
    if Dependencies.tag_of(field) == STREAM then return end
    call('ZREM', LINK_WORK, COUNT .. id .. field)
    if field == Links.field('', 0) then return Links.remove(id, field, link) end
    if not link[PARENT] then
      local tag = Dependencies.tag_of(field)
      local dropped = (tag == SIGNAL or tag == GATHER) and Dependencies.drop_wait(id, Links.name(field), tag)
      if dropped and tag == GATHER then listens = true end
      return
    end
    if link[OUTCOME] and call('HEXISTS', Links.key(id), Links.field(Links.name(field) .. CAUGHT, 0)) == 1 then return end
    if Links.name(field) == '' then Dependencies.follow_newest(id, field, link) end
    local repeats = Links.name(field) ~= '' and not Dependencies.has_mark(id, Links.name(field) .. RUNS_ONCE)
    local parent, kind = load(link[PARENT]), repeats and RETRY_CHILD or ARM
    if not parent then
      Dependencies.restore_outcome(id, field, link)
      if link[OUTCOME] == 'succeeded' then return end
      Links.add_work(COUNT, id, field)
    elseif Links.is_halted(job) and Links.name(field) == '' and not FINAL[parent[STATE]]
      and Dependencies.is_behind_in_sequence(link[PARENT]) then
      return -- the parent may be waiting for this job
    elseif link[OUTCOME] == 'succeeded' and not Dependencies.is_repeated(parent[STATE], parent[RESULT], parent[REASON]) then
      local result = link[OUTPUT] and text_of(link[PARENT], parent, RESULT) or nil
      if result ~= link[LINK_RESULT] then Links.set_outcome(id, field, link, 'succeeded', result) end
      return
    else
      Links.set_outcome(id, field, link)
      Links.add_work(kind, id, field)
      reopened_links[#reopened_links + 1] = {kind, id, field}
    end
    job[WAITS], has_parents = (job[WAITS] or 0) + 1, has_parents or Links.name(field) == ''
  end)
  if Links.is_halted(job) then -- its successor's link is still open
    call('SREM', HALTED, id)
    call('HSET', AWAITED, id, 1)
    any_awaited = true
  elseif job[SEQUENCE] and Dependencies.join_sequence(id, job) then
    has_parents = true
  end
  return job[WAITS] ~= nil and (has_parents or not listens)
end

-- Return the set of the names of the links that a job has not gone on from: its last step, and those with unfinished children.
function Dependencies.current_names(id)
  local flat, counts, names, last, latest = call('HGETALL', Links.counts_key(id)), {}, {}, '', 0
  for at = 1, #flat, 2 do counts[flat[at]] = tonumber(flat[at + 1]) end
  for field, number in pairs(counts) do
    local name = Links.name(field)
    if field == name .. '\0order' then
      if number > latest then last, latest = name, number end
      names[name] = (counts[name .. '\0total'] or 0) > (counts[name .. '\0succeeded'] or 0) + (counts[name .. '\0failed'] or 0)
    end
  end
  names[last] = true
  return names
end

-- The finished jobs that this script has retried: a list of their ids, and a set.
local retried_jobs, was_retried = {}, {}

-- Make the followers of `retried_jobs` wait for them again; see `rota.stores.base.extended`.
function Dependencies.reopen_followers()
  local names, reopened = {}, {}
  for _, parent in ipairs(retried_jobs) do
    local behind
    for _, member in ipairs(FINAL[load(parent)[STATE]] and {} or call('ZRANGE', Links.followers_key(parent), 0, -1)) do
      local id, field = member:sub(1, 32), member:sub(33)
      local job = field ~= Links.field('', 0) and load(id)
      local link = job and job[STATE] ~= 'running' and not FINAL[job[STATE]] and Links.load(id, field)
      if link and link[OUTCOME] then
        names[id] = names[id] or Dependencies.current_names(id)
        local awaited = job[SEQUENCE] or call('EXISTS', Links.followers_key(id)) == 1
        if awaited and behind == nil then behind = Dependencies.is_behind_in_sequence(parent) end
        if (was_retried[id] or names[id][Links.name(field)]) and not (awaited and behind) then
          reopened[#reopened + 1] = {id, field, link}
        end
      end
    end
  end
  for _, each in ipairs(reopened) do
    local id, field, link = unpack(each)
    local job = load(id)
    unindex_job(id, job)
    if not (Links.is_waiting(job) or job[LISTENING]) then Links.make_waiting(job) end
    if call('ZREM', LINK_WORK, COUNT .. id .. field) == 0 then job[WAITS] = (job[WAITS] or 0) + 1 end
    Links.set_outcome(id, field, link)
    Dependencies.await_parent(link[PARENT])
    index_job(id, job)
    save(id, job)
  end
  retried_jobs = {}
end
