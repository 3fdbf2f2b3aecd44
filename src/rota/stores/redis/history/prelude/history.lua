-- A series of the history is a sorted set. A member is a row's position, a colon and its data, and its score is the position.
-- A range is [series, first, last], and a row is [series, position, data].
local function history_key(series) return base .. ':history:' .. series end

-- Delete the rows at the positions `first` to `last`. This deletes by rank and not by score, so that the history needs no
-- command that an ACL written for the other scripts lacks.
local function delete_series(key, first, last)
  local total = call('ZCOUNT', key, first, last)
  if total > 0 then
    local before = call('ZCOUNT', key, '-inf', '(' .. first)
    call('ZREMRANGEBYRANK', key, before, before + total - 1)
  end
end

local function write_history(ranges, rows)
  for _, range in ipairs(ranges) do
    local series, first, last = unpack(range)
    delete_series(history_key(series), first, last)
  end
  for _, row in ipairs(rows) do
    local series, position, data = unpack(row)
    local key = history_key(series)
    delete_series(key, position, position)
    call('ZADD', key, position, position .. ':' .. data)
  end
end
