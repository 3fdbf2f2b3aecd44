-- flags: none
-- Delete up to `limit` jobs that reached a final state more than `age` ago: [now, state, age, limit, offset]. Returns how
-- many were deleted, whether there may be more, and how many were passed over because they are halted.
--
-- With [since, tasks, others, dry run, most] after these, it examines `limit` jobs that finished from `since` on, and deletes
-- up to `most` that this `PruneRule` selects. After the first two values it then returns the finish time that it has reached,
-- and how many jobs of that time it has left.

local state, age, limit, offset, since, tasks, others, dry_run, most = unpack(input, 2, 10)
local key = finished_key(state)
local ids = call('ZRANGEBYSCORE', key, since or '-inf', exclusive_bound(now - age), 'LIMIT', offset, limit)
local reached = since and #ids > 0 and tonumber(call('ZSCORE', key, ids[#ids])) or since
local deleted, plain_ids, plain_keys, halted, gone, tied = 0, {}, {}, {}, {}, 0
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
  local selected = job and tasks and (tasks[job[TASK]] or false) ~= others and not Links.is_halted(job)
  local stays = tasks and (dry_run or (job and not selected))
  if tasks and not stays then gone[#gone + 1] = id end
  if stays then
    if selected then deleted = deleted + 1 end
    if (job and job[FINISHED] or tonumber(call('ZSCORE', key, id))) == reached then tied = tied + 1 end
  elseif not job then
    drop_missing(id)
  elseif Links.is_halted(job) then
    halted[#halted + 1] = {job[FINISHED], id}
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
  for number, id in ipairs(plain_ids) do plain_keys[number] = logs_key(id) end
  call('DEL', unpack(plain_keys))
end
if tasks then
  if #gone > 0 then call('ZREM', key, unpack(gone)) end
  return done(record(deleted, #ids == limit, reached, reached == since and offset + tied or tied))
end
if #ids > 0 then call('ZREMRANGEBYRANK', key, offset, offset + #ids - 1) end
for _, each in ipairs(halted) do call('ZADD', key, unpack(each)) end
return done(record(deleted, #ids == limit, #halted))
