-- flags: none
-- Delete jobs that reached a final state more than `age` ago. The script has two modes. In both, it skips the first `offset`
-- jobs, which earlier calls have left in place, and examines the next `limit`. It never deletes a *halted* job, which is a
-- failed job that halts its sequence.
--
-- Without a rule: [now, state, age, limit, offset]. All examined jobs are deleted, except halted jobs. Returns the number of
-- deleted jobs, whether there may be more, and the number of halted jobs that were passed over.
--
-- With a `PruneRule`: [now, state, age, limit, offset, since, tasks, others, dry run, most]. The rule selects the jobs of the
-- tasks in the set `tasks`. If `others` is true, it selects the jobs of all other tasks instead. The script examines jobs that
-- finished at or after `since`, and deletes up to `most` jobs that the rule selects. A dry run deletes nothing, but counts the
-- selected jobs as deleted. Returns the number of deleted jobs, whether there may be more, the finish time that was reached,
-- and how many jobs with exactly that time were left in place. The last two values are the next call's `since` and `offset`.

local state, age, limit, offset, since, tasks, others, dry_run, most = unpack(input, 2, 10)
local has_rule = tasks ~= nil
local key = finished_key(state)
local ids = call('ZRANGEBYSCORE', key, since or '-inf', exclusive_bound(now - age), 'LIMIT', offset, limit)
local reached = since -- with a rule: the finish time at which the next call starts
if since and #ids > 0 then reached = tonumber(call('ZSCORE', key, ids[#ids])) end

local deleted = 0
local plain_ids, plain_keys = {}, {} -- the jobs that are deleted together at the end
-- The state's index is updated at the end. Without a rule, the whole page is removed from the index and the halted jobs are put
-- back. With a rule, single ids are removed.
local halted = {} -- without a rule: the jobs to put back into the index
local gone = {} -- with a rule: the ids to remove from the index
local tied = 0 -- with a rule: how many jobs stay that finished at `reached`

-- Return whether the rule selects a job. It never selects a halted job.
local function rule_selects(job)
  local is_listed = tasks[job[TASK]] or false
  return is_listed ~= others and not Links.is_halted(job)
end

fetch(ids)
-- `Links.keep_outcome` looks for the followers of each deleted job, unless the prelude's `may_be_followed` is false. One
-- command here finds out whether any job of the page has followers.
local followers_keys = {}
for number, id in ipairs(ids) do followers_keys[number] = Links.followers_key(id) end
if #ids > 0 and call('EXISTS', unpack(followers_keys)) == 0 then may_be_followed = false end

for _, id in ipairs(ids) do
  if deleted == most then
    -- The next call starts at this job's finish time.
    reached, tied = tonumber(call('ZSCORE', key, id)), 0
    break
  end
  local job = load(id)
  local selected = has_rule and job and rule_selects(job)
  -- `stays` is for a rule only: the id stays in the index in a dry run, or if its job exists and is not selected. Without a
  -- rule, `stays` is false even for a halted job, which has its own branch below.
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
  elseif job[STATE] == state then -- otherwise the index entry is stale, and only that entry is removed
    if job[PLAIN] and job[CLAIM] == 1 then
      -- A plain job with one claim has no attempt records, texts or links, so one command deletes all such jobs.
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
-- Remove the whole page from the index with one command, and then put the halted jobs back.
if #ids > 0 then call('ZREMRANGEBYRANK', key, offset, offset + #ids - 1) end
for _, each in ipairs(halted) do call('ZADD', key, each.finished_at, each.id) end
return done(record(deleted, #ids == limit, #halted))
