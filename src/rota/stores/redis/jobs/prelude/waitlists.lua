-- Waitlists hold queued or held jobs in claim order: higher priority, then earlier due time, then id. A waitlist has a kind
-- ('queued' or 'held') and a name, which for queued jobs is the queue. It is stored as one sorted set per priority, with due
-- times as scores. A waitlist is *registered* in two more keys: a sorted set of each name's priorities, and a set of each
-- kind's names.

-- Return the key of a waitlist for one priority, and track it as one that this script may change.
local function waitlist_key(kind, name, priority)
  local key = base .. ':' .. kind .. ':' .. priority .. ':' .. name
  if not waitlists[key] then waitlists[key] = {kind = kind, name = name, priority = string.format('%d', priority)} end
  return key
end

-- Return the priorities that a waitlist has jobs of, lowest first.
local function priorities_of(kind, name) return call('ZRANGE', base .. ':' .. kind .. ':priorities:' .. name, 0, -1) end

local function waitlist_add(kind, name, priority, due, id)
  add(waitlist_key(kind, name, priority), due, id)
end

local function waitlist_remove(kind, name, priority, id)
  local key = waitlist_key(kind, name, priority)
  -- `left` makes `done` check whether the waitlist is now empty, and unregister it if so.
  waitlists[key].left = true
  remove(key, id)
end

-- Return whether the current job of the cursor `one` comes before that of `other`, by due time and then by id. A *cursor* is a
-- position in the sorted set of one waitlist; `advance_cursor` lists its fields.
local function sorts_before(one, other)
  return one.due < other.due or (one.due == other.due and one.head < other.head)
end

-- Restore the order of a binary min-heap of cursors. Only the cursor at index `at` may be out of place, and it can only move
-- down.
local function sift_down(heap, at)
  local cursor, size = heap[at], #heap
  while 2 * at <= size do
    local child = 2 * at
    if child < size and sorts_before(heap[child + 1], heap[child]) then child = child + 1 end
    if not sorts_before(heap[child], cursor) then break end
    heap[at] = heap[child]
    at = child
  end
  heap[at] = cursor
end

-- Move a cursor to the next id of its waitlist, and return whether there is one. `wanted` is the most ids that the caller still
-- needs. Each page is as long as all earlier pages together, so the cost of a waitlist is in proportion to the ids taken from
-- it.
-- A cursor has these fields:
-- - `head` is the current id, and `due` is that job's due time.
-- - `page` is the last reply of ZRANGE, in which ids and scores alternate, and `step` is how many ids that read asked for.
-- - `at` is the index of the current score in the page.
-- - `taken` is the number of ids that have been taken from the waitlist.
local function advance_cursor(cursor, wanted)
  cursor.at = cursor.at + 2
  cursor.taken = cursor.taken + 1
  if cursor.at > #cursor.page then
    local was_last_page = #cursor.page < 2 * cursor.step
    if was_last_page or wanted == 0 then return false end
    cursor.step = math.min(math.max(cursor.taken, 8), wanted)
    cursor.page = call('ZRANGE', cursor.key, cursor.taken, cursor.taken + cursor.step - 1, 'WITHSCORES')
    cursor.at = 2
  end
  cursor.head, cursor.due = cursor.page[cursor.at - 1], tonumber(cursor.page[cursor.at])
  return cursor.head ~= nil
end

-- Merge the named waitlists of one priority in order, appending to `ids` until it has `limit` entries. The table `taken`
-- receives, by the key of each sorted set, the number of ids that came from that set.
local function merge_waitlists(ids, taken, kind, names, priority, limit)
  local prefix = base .. ':' .. kind .. ':' .. priority .. ':'
  local heap = {}
  for _, name in ipairs(names) do
    local first = call('ZRANGE', prefix .. name, '0', '0', 'WITHSCORES')
    if first[1] then heap[#heap + 1] = {head = first[1], due = tonumber(first[2]), name = name} end
  end
  for at = math.floor(#heap / 2), 1, -1 do sift_down(heap, at) end
  while #heap > 0 and #ids < limit do
    local cursor = heap[1]
    -- A cursor has no `key` until its first id is taken, and is opened here. With `step` 0, the empty page does not count as a
    -- short last page, so `advance_cursor` goes on to read the first real page.
    if not cursor.key then
      cursor.key = waitlist_key(kind, cursor.name, priority)
      cursor.page = {}
      cursor.at, cursor.step, cursor.taken = 0, 0, 0
    end
    ids[#ids + 1] = cursor.head
    taken[cursor.key] = cursor.taken + 1
    if not advance_cursor(cursor, limit - #ids) then
      heap[1] = heap[#heap]
      heap[#heap] = nil
    end
    if #heap > 1 then sift_down(heap, 1) end
  end
end

-- Return the first `limit` ids of the named waitlists in claim order, and how many came from each key. Removes nothing.
local function peek_waitlists(kind, names, limit)
  flush()
  local prefix = base .. ':' .. kind .. ':priorities:'
  local levels = {} -- by priority, the names that have jobs of it
  local priorities = {}
  for _, name in ipairs(names) do
    for _, priority in ipairs(call('ZRANGE', prefix .. name, '0', '-1')) do
      if not levels[priority] then
        levels[priority] = {}
        priorities[#priorities + 1] = tonumber(priority)
      end
      table.insert(levels[priority], name)
    end
  end
  table.sort(priorities)
  local ids, taken = {}, {}
  for at = #priorities, 1, -1 do
    local priority = string.format('%d', priorities[at])
    local level = levels[priority]
    if #level > 1 then
      merge_waitlists(ids, taken, kind, level, priority, limit)
    else
      local key = waitlist_key(kind, level[1], priority)
      local found = call('ZRANGE', key, 0, limit - #ids - 1)
      if #found > 0 then taken[key] = #found end
      if #ids == 0 then
        ids = found
      else
        for _, id in ipairs(found) do ids[#ids + 1] = id end
      end
    end
    if #ids >= limit then break end
  end
  -- The caller may remove these ids, so `done` must check whether their waitlists are empty.
  for key in pairs(taken) do waitlists[key].left = true end
  return ids, taken
end
