-- flags: read-only
-- Read one page of the work that `promote` has on jobs that are not due: [now, offset, limit]. Returns whether there is more, and
-- rows of [id, queue, task, since, links]. A job moves on once it has as many rows as their least `links`.

local offset, limit = input[2], input[3]
local reply = {}

local function report(id, job, since, links) reply[#reply + 1] = record(id, job[QUEUE], job[TASK], since, links) end

local work = call('ZRANGE', LINK_WORK, offset, offset + limit - 1, 'WITHSCORES')
for at = 1, #work, 2 do
  local kind, id, field, since = work[at]:sub(1, 1), work[at]:sub(2, 33), work[at]:sub(34), tonumber(work[at + 1])
  local job = kind ~= ABANDON and load(id)
  local link = job and Links.is_waiting(job) and Links.load(id, field)
  if link then
    local outcome, not_before = link[OUTCOME], job[NOT_BEFORE] or 0
    if not outcome then
      local parent = load(link[PARENT])
      outcome = not parent and 'cancelled' or FINAL[parent[STATE]] and parent[STATE]
    end
    local behind = job[SEQUENCE] and (call('ZRANK', Links.sequence_key(job[SEQUENCE]), id) or 0) > 0
    if outcome and (kind == RETRY_CHILD or (link[STRICT] and outcome ~= 'succeeded')) then
      report(id, job, since, 1)
    elseif outcome and not_before <= now and not behind then
      report(id, job, math.max(since, not_before), job[WAITS])
    end
  end
end

local expired = Links.is_anything_awaited() and call('ZRANGEBYSCORE', EXPIRING, '-inf', now, 'LIMIT', offset, limit) or {}
for _, id in ipairs(expired) do
  local job = call('HEXISTS', AWAITED, id) == 1 and load(id)
  if job and job[STATE] == 'scheduled' and job[DUE] > now then report(id, job, job[EXPIRES], 1) end
end
return done(array(2) .. pack(#work == 2 * limit or #expired == limit) .. list(reply))
