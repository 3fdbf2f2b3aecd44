-- flags: none
-- Record the outcomes of attempts and claim jobs: [now, worker, succeeded, ends, queues, limit, cooldowns, max_bytes,
-- skip_paused, handover, skip_tasks, offer].
--
-- `succeeded` is [ids, claims, tooks, results] for successful attempts whose jobs are kept. Every other completion is in `ends`
-- as [id, claim, outcome, took, keep, wait, excuse, looks, reason, result, kind, message, trace, keeps_start, listens, charges].
-- A cooldown is [name, key, duration], and a charge [name, key, units, span].
-- With `handover`, only jobs that take over the freed permits are claimed. Returns the ids of stale
-- completions, whether to promote, the claimed jobs and, after a handover, the partition of each.
--
-- `offer` is [queues, skip_paused] to make an offer, true to keep the current one, and false to withdraw it.

local worker, succeeded, ends, queues, limit, cooldowns, max_bytes, skip_paused, handover, skip, offer = unpack(input, 2, 12)
if skip_paused then queues = unpaused(queues) end
local running = running_key(worker)
local stale, claimed = {}, {}
local awaited_successes = {} -- [id, result] of the plain jobs that links wait for
if not offer then
  call('HDEL', OFFERS, worker)
elseif offer ~= true then
  make_offer(worker, offer[1], offer[2])
end

-- Return a plain job with permits cut off after its claim number, and the suffix for its finished form without permits.
local function strip_permits(packed, released, ended_at)
  local high, low = packed:byte(-2, -1)
  local tail = packed:sub(-high * 256 - low)
  local entry = released[tail]
  if not entry then
    local worker, claimed, _, _, _, permits = cmsgpack.unpack(tail)
    entry = {claim = -#tail - 1, ended = pack(worker, claimed) .. ended_at, permits = permits, total = 0}
    released[tail] = entry
  end
  entry.total = entry.total + 1
  return packed:sub(1, entry.claim), entry.ended
end

local function finish_plain()
  local ids, claims, tooks, results = unpack(succeeded)
  local history, ended_at, moved, released = finished_key('succeeded'), pack(now), {}, {}
  for first = 1, #ids, 1000 do
    local last = math.min(first + 999, #ids)
    local awaited = is_anything_awaited() and call('HMGET', AWAITED, unpack(ids, first, last))
    for offset, packed in ipairs(call('HMGET', running, unpack(ids, first, last))) do
      local number = first + offset - 1
      local id, claim, result = ids[number], claims[number], results[number]
      local head, claims_before
      if packed and not job_cache[id] then head, claims_before = plain_header(packed) end
      if head and claims_before + 1 == claim and not (result and #result > MAX_INLINE) then
        local ended, mark, zero = ended_at, packed:byte(-9, -8)
        if mark == 0xd3 and zero == 0 then -- the start of PERMITS_MARK
          packed, ended = strip_permits(packed, released, ended_at)
        end
        packed = packed .. ended .. pack(tooks[number], result)
        job_cache[id], unsaved[id] = packed, packed
        remove_running(running, id)
        add(history, now, id)
        moved[head] = (moved[head] or 0) + 1
        if awaited and awaited[offset] then awaited_successes[#awaited_successes + 1] = {id, result} end
      else
        ends[#ends + 1] = {id, claim, 'succeeded', tooks[number], true, nil, nil, nil, nil, result}
      end
    end
  end
  count_plain(moved, 'running', 'succeeded')
  for _, entry in pairs(released) do release_permits(entry.permits, entry.total) end
end

if #succeeded > 0 then finish_plain() end
if limit == 0 and #ends + #awaited_successes + #cooldowns == 0 and not handover then
  return done(array(3) .. pack(stale, false, claimed))
end

-- stage: A job that arrived alone and succeeded needs none of the rest, which takes longer to define than the above to run.

local bytes_left = max_bytes and max_bytes > 0 and max_bytes or math.huge
caller_promotes = true

local function finish(id, job, outcome, took, keep, wait, excuse, looks, reason, result, kind, message, trace, keeps_start,
                      listens)
  if FINAL[outcome] and not keep and not (job[HALT] and outcome == 'failed') then
    unindex_job(id, job)
    delete_job(id, job, outcome, result, reason)
    return
  end
  if outcome ~= 'succeeded' then record_attempt(id, job, outcome, took, kind, message, trace) end
  if FINAL[outcome] then
    set_text(id, job, RESULT, result)
    finish_job(id, job, outcome, reason, took)
  elseif job[CANCELLING] then
    finish_job(id, job, 'cancelled', 'cancelled while running', took)
  else
    job[EXCUSED] = job[EXCUSED] + excuse
    job[LOOKS] = looks > 0 and looks or nil
    if outcome ~= 'released' or took > 0 then job[EXPIRES] = nil end -- it has started
    if not keeps_start then job[AT_MOST_ONCE] = nil end
    requeue(id, job, reason, listens and job[WOKEN] and 0 or wait, listens)
  end
end

local function finish_rest()
  local ids = {}
  for number, ended in ipairs(ends) do ids[number] = ended[1] end
  fetch(ids)
  for _, ended in ipairs(ends) do
    local id, claim = ended[1], ended[2]
    local job = load(id)
    if job and job[STATE] == 'running' and job[WORKER] == worker and job[CLAIM] == claim then
      finish(id, job, unpack(ended, 3, 15))
      for _, charge in ipairs(ended[16] or {}) do
        local partition = partition_name(charge)
        local used, keep = unpack(call('HMGET', partition_key(partition), 'used', 'keep'))
        if keep then
          keep = keep + charge[4]
          retain_partition(partition, keep, 'used', math.max(0, (used or 1) + charge[3]), 'keep', keep)
          request_recheck(partition)
        end
      end
    else
      if not job then drop_missing_running(worker, id) end
      stale[#stale + 1] = id
    end
  end
end

-- Claim these jobs, which the caller removes from their waitlists, and return how many fit `max_bytes`. Only arguments above
-- MAX_INLINE count, so plain jobs cost nothing extra.
local function claim(ids)
  local moved, template, fitting = {}, claim_template(worker), #ids
  fetch(ids)
  for number, id in ipairs(ids) do
    local packed = job_cache[id]
    local head, claims
    if packed then head, claims = plain_header(packed) end
    if head then
      claimed[#claimed + 1] = claim_plain(running, id, packed, claims, template)
      moved[head] = (moved[head] or 0) + 1
    elseif packed then
      local job = load(id)
      claimed[#claimed + 1] = claim_job(worker, id, job, template)
      if job[ARGS] == true then bytes_left = bytes_left - #claimed[#claimed] end
      if bytes_left <= 0 then
        fitting = number
        break
      end
    else
      drop_missing(id)
    end
  end
  count_plain(moved, 'queued', 'running')
  return fitting
end

-- Admit no job to a partition for this duration.
local function start_cooldown(partition, duration)
  retain_partition(partition, now + duration, 'closed', math.max(now + duration, read_partition(partition).closed or 0))
end

for _, each in ipairs(awaited_successes) do end_links(each[1], 'succeeded', each[2]) end
if #ends > 0 then finish_rest() end
local followers = #succeeded_links > 0 and count_succeeded_links()
for _, each in ipairs(cooldowns) do start_cooldown(partition_name(each), each[3]) end
if handover then
  if followers and #followers > 0 then notify() end
  local passed, permits = hand_over(worker, queues, limit, handover)
  return done(array(4) .. pack(stale, has_link_work) .. list(passed) .. pack(permits))
end
if limit > 0 and call('HEXISTS', WORKERS, worker) == 1 then
  repeat
    local wanted = limit - #claimed
    local ids, taken, keys
    if skip then
      ids, keys = peek_skipping(worker, queues, wanted, skip)
      for number = 1, claim(ids) do call('ZREM', keys[number], ids[number]) end
    else
      ids, taken = peek_waitlists('queued', queues, wanted)
      local fitting = claim(ids)
      if fitting < #ids then taken = select(2, peek_waitlists('queued', queues, fitting)) end
      for key, first in pairs(taken) do call('ZREMRANGEBYRANK', key, 0, first - 1) end
    end
  until #ids < wanted or #claimed == limit or bytes_left <= 0
end
for number = 1, followers and #followers or 0 do
  if load(followers[number])[STATE] == 'queued' then notify() end
end
return done(array(3) .. pack(stale, has_link_work) .. list(claimed))
