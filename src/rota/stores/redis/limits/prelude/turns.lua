-- Taking turns between fairness keys. `rota.rules.limits.turns` defines and explains the rule.
--
-- A band is the queued jobs of one queue and priority, or the jobs of one queue and priority that one partition holds.
--
-- While a band has a waiting job with a fairness key, a sorted set lists the band's jobs in lexicographic order. A member is
-- the fairness key, NUL, the due time and the id. A job without a fairness key has the empty key, and is listed only if it
-- arrives while the set exists. When such a job leaves the band, its member stays in the set until a search in `rotation.lua`
-- removes the member.

local left_bands = {} -- the bands that a job with a key has left

-- `Turns.exist` caches, by band, whether the band has a sorted set.
local Turns = {exist = {}}
-- Return the name of the band in which a job waits. It has the job's state, priority and queue, and a held job's partition.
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
-- Return the band's first member from the lexicographic bound `from` on, or nil.
function Turns.first(band, from) return call('ZRANGEBYLEX', Turns.key(band), from, '+', 'LIMIT', 0, 1)[1] end
-- List a job in its band's set. A job without a fairness key (`fair` is nil) does not create the set.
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

-- Return the fairness key of a member. The key is followed by 51 bytes: NUL, 18 digits of due time and 32 digits of id.
function Turns.fair_of(member) return member:sub(1, -52) end

function Turns.due_of(member) return tonumber(member:sub(-50, -33)) end

function Turns.id_of(member) return member:sub(-32) end

-- Return the Redis key that stores which fairness key had a band's last turn.
local function last_turn_key(band) return base .. ':last_turn:' .. band end
