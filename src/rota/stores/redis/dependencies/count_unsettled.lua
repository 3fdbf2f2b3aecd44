-- flags: read-only
-- Read one page of the pending work of `promote` on jobs that are not due: [now, offset, limit]. Returns whether there is more,
-- and rows of [id, queue, task, since, links].
-- Each row is one item of work that has been pending from `since` on. `links` is how many items the job needs before it moves
-- on: 1 if this item alone is enough, and otherwise the number of links that the job waits for. A job thus moves on if its
-- number of rows reaches the lowest `links` among them.

local offset, limit = input[2], input[3]
local reply = {}

local function report(id, job, since, links) reply[#reply + 1] = record(id, job[QUEUE], job[TASK], since, links) end

-- Return how the parent of a link has ended, or nil if it has not. The outcome may not have been copied to the link yet.
local function outcome_of(link)
  if link[OUTCOME] then return link[OUTCOME] end
  local parent = load(link[PARENT])
  if not parent then return 'cancelled' end
  if FINAL[parent[STATE]] then return parent[STATE] end
  return nil
end

local work = call('ZRANGE', LINK_WORK, offset, offset + limit - 1, 'WITHSCORES')
for at = 1, #work, 2 do
  local member, since = work[at], tonumber(work[at + 1])
  -- `links.lua` describes the members of LINK_WORK. An id has 32 characters.
  local kind, id, field = member:sub(1, 1), member:sub(2, 33), member:sub(34)
  local job = kind ~= ABANDON and load(id)
  local link = job and Links.is_waiting(job) and Links.load(id, field)
  if link then
    local outcome = outcome_of(link)
    local not_before = job[NOT_BEFORE] or 0
    local behind = job[SEQUENCE] and (call('ZRANK', Links.sequence_key(job[SEQUENCE]), id) or 0) > 0
    local cancels = link[STRICT] and outcome ~= 'succeeded'
    if outcome and (kind == RETRY_CHILD or cancels) then
      report(id, job, since, 1)
    elseif outcome and not_before <= now and not behind then
      report(id, job, math.max(since, not_before), job[WAITS])
    end
  end
end

-- A scheduled job that has expired is pending work too, if something waits for it.
local expired = {}
if Links.is_anything_awaited() then expired = call('ZRANGEBYSCORE', EXPIRING, '-inf', now, 'LIMIT', offset, limit) end
for _, id in ipairs(expired) do
  local job = call('HEXISTS', AWAITED, id) == 1 and load(id)
  if job and job[STATE] == 'scheduled' and job[DUE] > now then report(id, job, job[EXPIRES], 1) end
end
local has_more = #work == 2 * limit or #expired == limit
return done(array(2) .. pack(has_more) .. list(reply))
