-- Loading, saving and indexing jobs, and their state transitions.

local KEPT_ATTEMPTS = 100 -- a snooze or release is forgotten once this many later attempts are recorded

-- Return a job and its packed form; nil if it does not exist. If values were appended to a plain job, `job.parts` is the number
-- of MessagePack values in the packed form, counting the array as one.
local function load(id)
  local packed = job_cache[id]
  if packed == nil then packed = call('GET', job_key(id)) end
  if not packed then return nil end
  -- Unpack the values one by one, without the array's header. That is three times as fast as unpacking the array, because the
  -- table does not have to grow.
  local kind, high, low = packed:byte(1, 3)
  local last, values_at
  if kind == 0xdc then -- an array whose length follows in two bytes
    last, values_at = high * 256 + low, 4
  else
    last, values_at = kind - 0x90, 2
  end
  local job = {cmsgpack.unpack(packed:sub(values_at))}
  -- Read the values that were appended to a plain job, if any; `base.lua` lists the forms. The longest form appends eight
  -- values. Its eighth value is a length, which is not needed here.
  local claim, worker, claimed, finished, took, result, permits = unpack(job, last + 1, last + 7)
  if claim then
    for appended = last + 1, last + 8 do job[appended] = nil end
    job[STATE], job[CLAIM], job[WORKER], job[CLAIMED] = 'running', claim, worker, claimed
    job.parts = 4
  end
  if finished then
    job[STATE], job[FINISHED], job[TOOK], job[RESULT] = 'succeeded', finished, took, result
    job[REASON], job[UNKNOWN_RELEASES] = nil, nil
    job.parts = 7
  end
  if permits then
    job[PERMITS] = permits
    job.parts = 9
  end
  return job, packed
end

-- Return whether a job can be plain while it runs, which lets its success be appended to its packed form (see `base.lua`). FAIR
-- and BATCH are not tested, because they matter only until the job is claimed.
local function runs_plain(job)
  return not (job[KEY] or job[DEBOUNCE_KEY] or job[PARTITION] or job[PERMITS])
    and not (job[EXPIRES] or job[REPLACED] or job[LINKED] or job[SEQUENCE] or job[START_CLAIM] or job[TASK_VERSION])
    and job[ARGS] ~= true and job[CONTEXT] ~= true and job[REASON] ~= true and job[PROGRESS] ~= true
end

local function pack_job(job)
  local last = table.maxn(job)
  return array(last) .. pack(unpack(job, 1, last))
end

-- Buffer a job for writing and return its packed form. This updates no index of waiting or finished jobs, so change an indexed
-- field only between `unindex_job` and `index_job`.
local function save(id, job)
  local state = job[STATE]
  job[PLAIN] = (state == 'queued' or state == 'scheduled') and not (job[FAIR] or job[BATCH]) and runs_plain(job)
  job.parts = nil
  local packed = pack_job(job)
  job_cache[id], unsaved[id] = packed, packed
  if state == 'running' then add_running(running_key(job[WORKER]), id, packed) end
  return packed
end

-- For a plain job, return two values: the packed bytes of its TASK and QUEUE as one string, and its number of claims. Return
-- nil for any other job, and for a plain job whose names or claim counts are too large for the short encodings below. This
-- reads the MessagePack bytes of the first five fields, to avoid decoding the job.
local function plain_header(packed)
  -- Most jobs are a short array that begins with their names, no claims and `true`. Other bytes can match this pattern too, so
  -- a match counts only if the code below has found the same names before.
  local names = packed:match('^[\144-\159](%Z+)%z%z\195')
  if Packed.known_names[names] then return names, 0 end
  local from = packed:byte() < 0xa0 and 2 or 4 -- after the array's header, which has one byte or three
  local at = from
  for _ = 1, 2 do -- step over TASK and QUEUE
    local kind, length = packed:byte(at, at + 1)
    if kind >= 0xa0 and kind <= 0xbf then -- a string whose length is in its first byte
      at = at + 1 + kind - 0xa0
    elseif kind == 0xd9 then -- a string whose length is in its second byte
      at = at + 2 + length
    else
      return nil
    end
  end
  -- CLAIM and EXCUSED must take one byte each, as integers below 0x80 do. The next claim number must also fit in one byte. 0xc3
  -- is `true`.
  local claim, excused, plain = packed:byte(at, at + 2)
  if claim >= 0x7f or excused >= 0x80 or plain ~= 0xc3 then return nil end
  names = packed:sub(from, at - 1)
  Packed.known_names[names] = true
  return names, claim
end

-- Set one of a job's text fields: ARGS, CONTEXT, RESULT, REASON or PROGRESS. Long text is stored separately, so that state
-- changes do not copy it.
local function set_text(id, job, field, text)
  -- The context of a batch's item begins with the id of its group.
  if field == CONTEXT then job[BATCH] = text and text:match('^{"rota%.batch":%["(%x+)"') or nil end
  if text and #text > MAX_INLINE then
    call('HSET', texts_key(id), field, text)
    text = true
  elseif job[field] == true then
    call('HDEL', texts_key(id), field)
  end
  job[field] = text
end

-- Return the first `bytes` bytes of a text, extended to the end of a UTF-8 character. Bytes 128 to 191 continue a character.
local function beginning(text, bytes) return text:sub(1, bytes) .. text:sub(bytes + 1, bytes + 3):match('^[\128-\191]*') end

-- Return a job as it appears in replies: its id, its out-of-line texts by field number, and the packed job. With `bytes`,
-- out-of-line arguments, context and result are cut to about that length.
local function job_reply(id, job, packed, bytes)
  local texts
  if job[ARGS] == true or job[CONTEXT] == true or job[RESULT] == true or job[REASON] == true or job[PROGRESS] == true then
    texts = call('HGETALL', texts_key(id))
    if bytes then
      for at = 1, #texts, 2 do
        local field = tonumber(texts[at])
        if field == ARGS or field == CONTEXT or field == RESULT then texts[at + 1] = beginning(texts[at + 1], bytes) end
      end
    end
  end
  return array(2 + (job.parts or 1)) .. pack(id, texts) .. packed
end

-- Return the name of a held job's waitlist. The name includes the queue and task, so that the jobs of each queue and task can
-- be read separately, in order.
local function held_waitlist(job) return job[QUEUE] .. '\0' .. job[TASK] .. '\0' .. Partitions.name(job[PARTITION]) end

local function version_group(job) return job[QUEUE] .. '\0' .. job[TASK] .. '\0' .. job[TASK_VERSION] end

-- Update the version index for a job that has a version. A `waiting` job is added to its group in VERSION_GROUPS, and any other
-- job is removed from the group. Version 1 is not indexed.
local function index_version(id, job, waiting)
  if job[TASK_VERSION] == 1 then return end
  local group = version_group(job)
  local key = version_group_key(group)
  if waiting then
    call('ZADD', key, job[DUE], id)
    call('SADD', VERSION_GROUPS, group)
  elseif call('ZREM', key, id) == 1 and call('EXISTS', key) == 0 then
    call('SREM', VERSION_GROUPS, group)
  end
end

-- Debouncing. Among the jobs with one debounce key, the job with the newest arguments runs last; see `rota.stores.base.keys`.
local Debounce = {}

-- The set of the jobs with this job's debounce key that have not succeeded and are not outdated.
function Debounce.set_key(job) return base .. ':debounced:' .. job[TASK] .. '\0' .. job[DEBOUNCE_KEY] end

-- Given a new or finished job, return the id and record of the unfinished job that has the same debounce key, if there is one.
function Debounce.unfinished(job)
  for _, id in ipairs(call('SMEMBERS', Debounce.set_key(job))) do
    local other = load(id)
    if other and not FINAL[other[STATE]] then return id, other end
  end
end

-- Return whether one job was enqueued before another.
function Debounce.is_earlier(id, job, other_id, other)
  if job[CREATED] == other[CREATED] then return id < other_id end
  return job[CREATED] < other[CREATED]
end

local COMPARED_IDS = 100

-- Return the id of the newest job with this job's debounce key, which may be `id` itself. Ids come from the senders' clocks, so
-- the highest id need not be the newest. This function therefore compares creation times. Among the jobs with the key, it
-- examines the COMPARED_IDS jobs with the highest ids, and all jobs in `Debounce.set_key`.
function Debounce.newest(id, job)
  local task, key = job[TASK], job[DEBOUNCE_KEY]
  local prefix = key_member(key, '')
  local compared = 0
  local newest_id, newest = id, job
  local function compare(other_id)
    local other = load(other_id)
    if not (other and other[TASK] == task and other[DEBOUNCE_KEY] == key) then return end
    compared = compared + 1
    if Debounce.is_earlier(newest_id, newest, other_id, other) then newest_id, newest = other_id, other end
  end
  for _, member in ipairs(call('ZREVRANGEBYLEX', KEY_INDEX, '(' .. key .. '\1', '[' .. prefix)) do
    compare(member:sub(#prefix + 1))
    if compared == COMPARED_IDS then break end
  end
  for _, other_id in ipairs(call('SMEMBERS', Debounce.set_key(job))) do compare(other_id) end
  return newest_id
end

-- Call this when a debounced job ends. It marks as outdated the failed and cancelled jobs that were enqueued earlier with the
-- same debounce key, so that they cannot be retried.
function Debounce.outdate_earlier(id, job)
  for _, other_id in ipairs(call('SMEMBERS', Debounce.set_key(job))) do
    local other = load(other_id)
    if not other then
      call('SREM', Debounce.set_key(job), other_id)
    elseif FINAL[other[STATE]] and Debounce.is_earlier(other_id, other, id, job) then
      other[OUTDATED] = true
      save(other_id, other)
      call('SREM', Debounce.set_key(job), other_id)
    end
  end
end

-- Remove a job from the counters and from the indexes of its state, and release the permits of a running job. `index_job` adds
-- the job to the indexes of its new state. Between the two calls its state, due time, priority, queue, worker, version and
-- partition may change. Save the job afterwards.
local function unindex_job(id, job)
  -- A flush applies removals before additions, so a buffered addition of this job must be written first.
  if indexed[id] then flush() end
  local state = job[STATE]
  count(job, -1)
  if job[TASK_VERSION] then index_version(id, job, false) end
  if job[EXPIRES] then remove(EXPIRING, id) end
  if job[BATCH] then remove(items_key(job[BATCH], job[CLAIM] - job[EXCUSED]), id) end
  if state == 'queued' or state == 'held' then Turns.leave(id, job) end
  if state == 'queued' then
    waitlist_remove('queued', job[QUEUE], job[PRIORITY], id)
    -- Other jobs may be held behind this job, so its partition needs a recheck if it has one.
    if job[PARTITION] then Partitions.request_recheck(Partitions.name(job[PARTITION])) end
  elseif state == 'scheduled' then
    remove(SCHEDULED, id)
    if job[LISTENING] then call('HDEL', LISTENERS, id) end
  elseif state == 'held' then
    waitlist_remove('held', held_waitlist(job), job[PRIORITY], id)
    Partitions.count_held(Partitions.name(job[PARTITION]), job[QUEUE], job[TASK], -1)
  elseif state == 'running' then
    remove_running(running_key(job[WORKER]), id)
    if job[PERMITS] then
      Partitions.release(job[PERMITS], 1)
      job[PERMITS] = nil
    end
  elseif FINAL[state] then
    remove(finished_key(state), id)
  end
end

-- Add a job to the counters and to the indexes of its state. This undoes `unindex_job`.
local function index_job(id, job)
  indexed[id] = true
  local state = job[STATE]
  count(job, 1)
  if job[DEBOUNCE_KEY] then
    local leaves_set = state == 'succeeded' or job[OUTDATED]
    call(leaves_set and 'SREM' or 'SADD', Debounce.set_key(job), id)
  end
  local waiting = state ~= 'running' and not FINAL[state]
  if job[TASK_VERSION] then index_version(id, job, waiting) end
  if job[EXPIRES] and state ~= 'running' then add(EXPIRING, job[EXPIRES], id) end
  if job[BATCH] and waiting then
    add(items_key(job[BATCH], job[CLAIM] - job[EXCUSED]), job[DUE], id)
  end
  if state == 'queued' or state == 'held' then Turns.join(Turns.band(job), job[FAIR], job[DUE], id) end
  if state == 'queued' then
    waitlist_add('queued', job[QUEUE], job[PRIORITY], job[DUE], id)
    notify()
  elseif state == 'scheduled' then
    add(SCHEDULED, job[DUE], id)
    if job[LISTENING] then call('HSET', LISTENERS, id, '') end
    -- Wake idle workers if this job is the next to become due. If another job is due first, the workers read their timers again
    -- at that job's due time. A job that has an expiry time or is due NEVER always wakes the workers.
    if not should_notify and (job[EXPIRES] or job[DUE] >= NEVER or call('ZCOUNT', SCHEDULED, now + 1, job[DUE]) == 0) then
      notify()
    end
    job[PARTITION] = nil -- a scheduled job forgets the partition that held it
  elseif state == 'held' then
    waitlist_add('held', held_waitlist(job), job[PRIORITY], job[DUE], id)
    Partitions.count_held(Partitions.name(job[PARTITION]), job[QUEUE], job[TASK], 1)
  elseif state == 'running' then
    if job[PERMITS] then Partitions.acquire(job[PERMITS], 1) end
  elseif FINAL[state] then
    add(finished_key(state), job[FINISHED], id)
  end
end

-- Return the id of the unfinished job that holds this job's unique key, if any.
local function key_holder(job)
  local id = job[KEY] and call('HGET', UNIQUE_KEYS, job[TASK] .. '\0' .. job[KEY])
  if id and not job_cache[id] and call('EXISTS', job_key(id)) == 0 then return nil end -- the holder was deleted
  return id
end

-- Make a job the holder of its unique key.
local function acquire_key(id, job)
  if job[KEY] then call('HSET', UNIQUE_KEYS, job[TASK] .. '\0' .. job[KEY], id) end
end

-- Return whether a job with this id is stored and has another task, other arguments, another key or another context. A job with
-- KEY_WAITING loses its key at the first claim, so from then on that job matches any key.
local function collides(id, task, args, key, context)
  local job = load(id)
  if not job then return false end
  local function stored(field) return job[field] == true and call('HGET', texts_key(id), field) or job[field] end
  local same_key = job[KEY] == key or (not job[KEY] and job[KEY_WAITING] and job[CLAIM] > 0)
  return not (job[TASK] == task and same_key and stored(ARGS) == args and stored(CONTEXT) == context)
end

-- Release a job's unique key, so that another job can take it. The job stays in KEY_INDEX, and can still be found by the key.
local function release_key(job)
  if job[KEY] then call('HDEL', UNIQUE_KEYS, job[TASK] .. '\0' .. job[KEY]) end
end

-- Remove the unique key from a job. Only a debounced job stays in KEY_INDEX, and can still be found by the key.
local function drop_key(id, job)
  if job[KEY] then
    if not FINAL[job[STATE]] then release_key(job) end
    if not job[DEBOUNCE_KEY] then remove(KEY_INDEX, key_member(job[KEY], id)) end
    job[KEY] = nil
  end
end

-- Delete an unindexed job with its texts, attempts, logs and links. Pass `outcome`, `result` and `reason` for a job that is
-- deleted as its attempt ends: its followers then see it end with that outcome. Without `outcome`, the followers see an
-- unfinished job as cancelled, and a finished job in its final state.
local function delete_job(id, job, outcome, result, reason)
  if not FINAL[job[STATE]] then
    local end_reason = outcome and reason or 'deleted'
    Links.end_workflow(id, job, outcome or 'cancelled', result, end_reason)
  end
  if Links.is_halted(job) then Links.end_halt(id, job) end
  if outcome then
    Links.keep_outcome(id, job[TASK], outcome, result, reason)
  elseif FINAL[job[STATE]] then
    Links.keep_outcome(id, job[TASK], job[STATE], job[RESULT], job[REASON])
  end
  -- `true` tells `Unread.report` that the messages are dropped with the job.
  if Unread.is_possible(job) then Unread.report(id, job, true) end
  if job[LINKED] then Links.delete_all(id) end
  if job[DEBOUNCE_KEY] then
    if not FINAL[job[STATE]] then Debounce.outdate_earlier(id, job) end
    call('SREM', Debounce.set_key(job), id)
    remove(KEY_INDEX, key_member(job[DEBOUNCE_KEY], id))
  end
  drop_key(id, job)
  remove(ALL, id)
  job_cache[id], unsaved[id] = false, nil
  local deleted = call('DEL', job_key(id), texts_key(id), attempts_key(id), logs_key(id))
  if deleted > 1 then call('SREM', LOGGED, id) end -- more than the job's own key existed, so it may have had logs
end

-- Clean up after a job whose Redis key (`job_key`) was deleted, and mark the store for repair.
local function drop_missing(id)
  remove(ALL, id)
  call('DEL', texts_key(id), attempts_key(id))
  Links.delete_all(id)
  mark_damaged()
end

-- Add an attempt's cause to the JSON object in CAUSES, which is edited as text.
local function record_cause(id, claim, cause)
  local before = call('HGET', texts_key(id), CAUSES)
  local opening = before and before:sub(1, -2) .. ',' or '{'
  call('HSET', texts_key(id), CAUSES, opening .. '"' .. claim .. '":"' .. cause .. '"}')
end

-- Remove an attempt's cause from the JSON object in CAUSES.
local function forget_cause(id, claim)
  local before = call('HGET', texts_key(id), CAUSES)
  if not before then return end
  local entries = before:sub(2, -2) .. ',' -- without the braces, and each followed by a comma
  local others = entries:gsub('"' .. claim .. '":"[^"]*",', '')
  if others == '' then
    call('HDEL', texts_key(id), CAUSES)
  else
    call('HSET', texts_key(id), CAUSES, '{' .. others:sub(1, -2) .. '}')
  end
end

-- Fields of the record of an attempt.
local ATTEMPT_CLAIM, ATTEMPT_ENDED_AT, ATTEMPT_OUTCOME, ATTEMPT_ERROR_TYPE = 1, 4, 5, 7

-- Record the outcome of an unsuccessful attempt. The new record pushes an older one out of the last KEPT_ATTEMPTS records. If
-- that older record is a snooze or a release, it is deleted.
local function record_attempt(id, job, outcome, took, kind, message, trace, cause)
  if cause then record_cause(id, job[CLAIM], cause) end
  local attempt = job[CLAIM] - job[EXCUSED]
  local total = call('RPUSH', attempts_key(id), record(job[CLAIM], attempt, job[WORKER], now, outcome, took, kind, message, trace))
  if total > KEPT_ATTEMPTS then
    local older = call('LRANGE', attempts_key(id), -KEPT_ATTEMPTS - 1, -KEPT_ATTEMPTS - 1)[1]
    local ended = cmsgpack.unpack(older)[ATTEMPT_OUTCOME]
    if ended == 'snoozed' or ended == 'released' then
      -- The list is written anew, because users' ACLs may lack the commands that remove from a list.
      local records = call('LRANGE', attempts_key(id), 0, -1)
      local forgotten = table.remove(records, #records - KEPT_ATTEMPTS)
      forget_cause(id, cmsgpack.unpack(forgotten)[ATTEMPT_CLAIM])
      call('DEL', attempts_key(id))
      call_batched('RPUSH', attempts_key(id), records)
    end
  end
end

-- Move an unfinished job to a final state, with an optional reason, and save it.
local function finish_job(id, job, state, reason, took)
  unindex_job(id, job)
  release_key(job)
  if job[DEBOUNCE_KEY] then Debounce.outdate_earlier(id, job) end
  Links.end_workflow(id, job, state, job[RESULT], reason)
  if Unread.is_possible(job) then Unread.report(id, job, false) end
  set_text(id, job, REASON, reason)
  job[STATE], job[FINISHED], job[TOOK] = state, now, took
  job[CANCELLING], job[UNKNOWN_RELEASES], job[PARTITION] = nil, nil, nil
  job[EXPIRES], job[REPLACED], job[MAX_DUE] = nil, nil, nil
  job[START_CLAIM], job[AT_MOST_ONCE] = nil, nil
  index_job(id, job)
  save(id, job)
end

-- Cancel a debounced job because the job `successor` will do its work, and make its followers wait for the successor. A job
-- that is running or has saved anything is left alone. Returns whether the job was cancelled.
function Debounce.supersede(id, job, successor)
  if job[STATE] == 'running' then return false end
  -- A link with a name is something that the job has saved, such as a step or a signal.
  for _, field in ipairs(call('HKEYS', Links.counts_key(id))) do
    if Links.name(field) ~= '' then return false end
  end
  for _, member in ipairs(call('ZRANGE', Links.followers_key(id), 0, -1)) do
    local follower, field = Links.split_follower(member)
    local link = field ~= PREDECESSOR_FIELD and Links.load(follower, field)
    if link and not link[OUTCOME] then Links.redirect(follower, field, link, successor) end
  end
  job[SUPERSEDED_BY], job[OUTDATED] = canonical_id(successor), true
  finish_job(id, job, 'cancelled', 'superseded by job ' .. job[SUPERSEDED_BY])
  return true
end

-- Requeue a running job and save it. `wait` decides when the job is due:
-- - nil: the job keeps its position in the queue.
-- - -1: the wait has no end time. The job waits until the jobs that its links lead to have ended or, if it `listens`, until it
--   is woken.
-- - Any other value: the job is due after that duration.
local function requeue(id, job, reason, wait, listens)
  unindex_job(id, job)
  set_text(id, job, REASON, reason)
  job[WORKER], job[CLAIMED], job[WOKEN] = nil, nil, nil
  job[LISTENING] = listens or nil
  if not job[AT_MOST_ONCE] then job[START_CLAIM] = nil end
  job[STATE] = wait and wait > 0 and 'scheduled' or 'queued'
  if wait then job[DUE] = now + math.max(wait, 0) end
  if wait == -1 and (listens or (job[WAITS] or 0) > 0) then Links.make_waiting(job) end
  index_job(id, job)
  save(id, job)
  if not job[DEBOUNCE_KEY] then return end
  -- A newer call may have taken the debounce key while this job was running.
  local successor = key_holder({[TASK] = job[TASK], [KEY] = job[DEBOUNCE_KEY]})
  if successor and successor ~= id and load(successor)[DEBOUNCE_KEY] then Debounce.supersede(id, job, successor) end
end
