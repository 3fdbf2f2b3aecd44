-- Taking turns between fairness keys. `rota.rules.limits.turns` defines and explains the rule.
--
-- While a band has a waiting job with a key, a sorted set lists its jobs as key, NUL, due time and id, in lexicographic order.
-- Jobs without a key have the empty one. They are listed only if they arrive meanwhile, and a search removes those that have left.

local left_bands = {} -- the bands that a job with a key has left

local Turns = {exist = {}} -- whether a band has a set, as far as it is known
-- Return the name of the band in which a job waits: that of its queue and priority, and of the partition that holds it.
function Turns.band(job)
  local last = Turns.last -- the jobs of a call mostly share a band, and formatting a number is slow
  if not (last and last[STATE] == job[STATE] and last[PRIORITY] == job[PRIORITY] and last[QUEUE] == job[QUEUE]) then
    last = {[STATE] = job[STATE], [PRIORITY] = job[PRIORITY], [QUEUE] = job[QUEUE]}
    last.band = job[STATE] .. ':' .. job[PRIORITY] .. ':' .. job[QUEUE]
    Turns.last = last
  end
  local band = last.band
  return job[STATE] == 'held' and band .. '\0' .. Partitions.name(job[PARTITION]) or band
end
function Turns.key(band) return base .. ':turns:' .. band end
function Turns.member(fair, due, id) return (fair or '') .. '\0' .. string.format('%018.0f', math.max(due, 0)) .. id end
function Turns.first(band, from) return call('ZRANGEBYLEX', Turns.key(band), from, '+', 'LIMIT', 0, 1)[1] end
function Turns.join(band, fair, due, id)
  if fair then
    Turns.exist[band] = true
  elseif Turns.exist[band] == nil then
    Turns.exist[band] = call('EXISTS', Turns.key(band)) == 1
  end
  if Turns.exist[band] then add(Turns.key(band), 0, Turns.member(fair, due, id)) end
end
function Turns.leave(id, job)
  if not job[FAIR] then return end
  local band = Turns.band(job)
  left_bands[band] = true
  remove(Turns.key(band), Turns.member(job[FAIR], job[DUE], id))
end

-- Return the fairness key of a member. It is followed by NUL, the 18 digits of the due time and the 32 of the id.
function Turns.fair_of(member) return member:sub(1, -52) end

function Turns.due_of(member) return tonumber(member:sub(-50, -33)) end

function Turns.id_of(member) return member:sub(-32) end

-- Return the key of the string that has the fairness key of a band's last turn.
local function last_turn_key(band) return base .. ':last_turn:' .. band end
