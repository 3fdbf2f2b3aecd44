-- flags: none
-- Delete up to `limit` jobs that reached a final state more than `age` ago: [now, state, age, limit, offset]. Returns how
-- many were deleted, whether there may be more, and how many were passed over because they are halted.
--
-- With [since, tasks, others, dry run, most] after these, it examines `limit` jobs that finished from `since` on, and deletes
-- up to `most` that this `PruneRule` selects. After the first two values it then returns the finish time that it has reached,
-- and how many jobs of that time it has left.

local state, age, limit, offset, since, tasks, others, dry_run, most = unpack(input, 2, 10)
local has_rule = tasks ~= nil
local key = finished_key(state)
local ids = call('ZRANGEBYSCORE', key, since or '-inf', exclusive_bound(now - age), 'LIMIT', offset, limit)
local reached = since
if since and #ids > 0 then reached = tonumber(call('ZSCORE', key, ids[#ids])) end

local deleted = 0
local plain_ids, plain_keys = {}, {} -- the jobs that are deleted together at the end
local halted = {} -- without a rule: the jobs to put back into the index
local gone = {} -- with a rule: the ids to remove from the index
local tied = 0 -- with a rule: how many jobs stay that finished at `reached`

-- The rule selects the jobs of its tasks, or with `others` those of all other tasks. It never selects a halted job.
local function rule_selects(job)
  local is_listed = tasks[job[TASK]] or false
  return is_listed ~= others and not Links.is_halted(job)
end

fetch(ids)
local followers_keys = {}
for number, id in ipairs(ids) do followers_keys[number] = Links.followers_key(id) end
if #ids > 0 and call('EXISTS', unpack(followers_keys)) == 0 then may_be_followed = false end

for _, id in ipairs(ids) do
  if deleted == most then
    reached, tied = tonumber(call('ZSCORE', key, id)), 0
    break
  end
  local job = load(id)
  local selected = has_rule and job and rule_selects(job)
  local stays = has_rule and (dry_run or (job and not selected))
  if has_rule and not stays then gone[#gone + 1] = id end
  if stays then
    if selected then deleted = deleted + 1 end -- a dry run only counts
    local finished_at = job and job[FINISHED] or tonumber(call('ZSCORE', key, id))
    if finished_at == reached then tied = tied + 1 end
  elseif not job then
    drop_missing(id)
  elseif Links.is_halted(job) then
    halted[#halted + 1] = {id = id, finished_at = job[FINISHED]}
  elseif job[STATE] == state then
    if job[PLAIN] and job[CLAIM] == 1 then -- it has no attempt records, texts or links, so one command deletes all such jobs
      Links.keep_outcome(id, job[TASK], state, job[RESULT], job[REASON])
      count(job, -1)
      remove(ALL, id)
      plain_ids[#plain_ids + 1], plain_keys[#plain_keys + 1] = id, job_key(id)
    else
      unindex_job(id, job)
      delete_job(id, job)
    end
    deleted = deleted + 1
  end
end

if #plain_keys > 0 then call('DEL', unpack(plain_keys)) end
if #plain_ids > 0 and call('EXISTS', LOGGED) == 1 and call('SREM', LOGGED, unpack(plain_ids)) > 0 then
  local log_keys = {}
  for number, id in ipairs(plain_ids) do log_keys[number] = logs_key(id) end
  call('DEL', unpack(log_keys))
end

if has_rule then
  if #gone > 0 then call('ZREM', key, unpack(gone)) end
  if reached == since then tied = offset + tied end -- earlier calls left jobs of the same time
  return done(record(deleted, #ids == limit, reached, tied))
end
if #ids > 0 then call('ZREMRANGEBYRANK', key, offset, offset + #ids - 1) end
for _, each in ipairs(halted) do call('ZADD', key, each.finished_at, each.id) end
return done(record(deleted, #ids == limit, #halted))
