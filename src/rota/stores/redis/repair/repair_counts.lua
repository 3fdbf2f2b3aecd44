-- flags: none
-- Set a state's counters to the recounted numbers: [now, state, groups]. A group is [queue, task, before, counted], where
-- `before` is the counter's value when the recount began.
--
-- Jobs that changed during the recount may have been counted twice or missed. The new numbers are therefore written only if
-- their sum equals the size of the state's indexes, or is closer to that size than the old sum. Returns the difference that
-- remains between the counters' sum and that size.

local state, groups = input[2], input[3]
local numbers, sum = {}, 0
local stored = call('HGETALL', COUNTS)
for at = 1, #stored, 2 do
  -- A counter's name is queue, task and state, joined by NUL. The pattern takes the part after the last NUL.
  if stored[at]:match('(%Z*)$') == state then
    numbers[stored[at]] = tonumber(stored[at + 1])
    sum = sum + stored[at + 1]
  end
end

local wanted, wanted_sum = {}, 0
for name, number in pairs(numbers) do wanted[name] = number end
for _, group in ipairs(groups) do
  local queue, task, before, counted = unpack(group)
  local name = queue .. '\0' .. task .. '\0' .. state
  -- Add the change in the counter since the recount began.
  wanted[name] = math.max(0, counted + (numbers[name] or 0) - before)
end
for _, number in pairs(wanted) do wanted_sum = wanted_sum + number end

local indexed_count = count_in_state(state)
if wanted_sum == indexed_count or math.abs(wanted_sum - indexed_count) < math.abs(sum - indexed_count) then
  for name, number in pairs(wanted) do
    if number == 0 then
      call('HDEL', COUNTS, name)
    elseif number ~= numbers[name] then
      call('HSET', COUNTS, name, string.format('%.0f', number))
    end
  end
  sum = wanted_sum
end
return done(pack(math.abs(sum - indexed_count)))
