local before_done -- a function that `done` calls first

-- End a script, and return the packed reply that is passed in. This flushes all buffered writes and counters, deletes the turns
-- of each band in which no job has a fairness key any more (see `turns.lua`), unregisters the waitlists that are now empty, and
-- notifies idle workers.
local function done(packed)
  if before_done then before_done() end
  flush()
  Partitions.flush()
  for band in pairs(left_bands) do
    local key = base .. ':turns:' .. band
    local first_with_key = call('ZRANGEBYLEX', key, '[\1', '+', 'LIMIT', 0, 1)[1] -- a member without a key begins with NUL
    if not first_with_key then call('DEL', key, base .. ':last_turn:' .. band) end
  end
  for queue, tasks in pairs(count_deltas) do
    for task, states in pairs(tasks) do
      for state, by in pairs(states) do
        if by ~= 0 then
          local name = queue .. '\0' .. task .. '\0' .. state
          local total = call('HINCRBY', COUNTS, name, by)
          if total <= 0 then call('HDEL', COUNTS, name) end
          if total < 0 then mark_damaged() end
        end
      end
    end
  end
  for key, each in pairs(waitlists) do
    -- `left` means that a job may have left the waitlist in this script.
    if each.left and call('EXISTS', key) == 0 then
      local priorities = base .. ':' .. each.kind .. ':priorities:' .. each.name
      call('ZREM', priorities, each.priority)
      if call('EXISTS', priorities) == 0 then call('SREM', base .. ':' .. each.kind, each.name) end
    end
  end
  if should_notify and call('EXISTS', IDLE_WORKERS) == 1 then call(PUBLISH, WAKEUP_CHANNEL, '') end
  return packed
end
