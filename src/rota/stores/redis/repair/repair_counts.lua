-- flags: none
-- Set a state's counters to the recounted numbers: [now, state, groups], where a group is [queue, task, before, counted] and
-- `before` is the counter's value when the recount began. Writes nothing unless the result is more accurate, since jobs that
-- changed during the recount may be counted twice or missed. Returns the difference between the counters' sum and the index
-- size.

local state, groups = input[2], input[3]
local numbers, sum = {}, 0
local stored = call('HGETALL', COUNTS)
for at = 1, #stored, 2 do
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
