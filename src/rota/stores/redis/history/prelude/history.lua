-- A series of the history is a sorted set. A member is a row's position, a colon and its data, and its score is the position.
-- A range is [series, first, last], and a row is [series, position, data].
local function history_key(series) return base .. ':history:' .. series end

-- Delete by rank, so that the history needs no command that an ACL for the other scripts lacks.
local function delete_history(key, first, last)
  local total = call('ZCOUNT', key, first, last)
  if total > 0 then
    local before = call('ZCOUNT', key, '-inf', '(' .. first)
    call('ZREMRANGEBYRANK', key, before, before + total - 1)
  end
end

local function write_history(ranges, rows)
  for _, range in ipairs(ranges) do delete_history(history_key(range[1]), range[2], range[3]) end
  for _, row in ipairs(rows) do
    local key = history_key(row[1])
    delete_history(key, row[2], row[2])
    call('ZADD', key, row[2], row[2] .. ':' .. row[3])
  end
end
