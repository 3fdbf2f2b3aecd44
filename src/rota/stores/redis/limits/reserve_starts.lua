-- flags: none
-- Reserve new start times for claimed jobs that missed theirs: [now, needs, sizes, overrides, horizon, costs].
--
-- `needs` lists each job's rate partitions as [name, key]. `sizes` and `overrides` are as in `candidates.lua`. `horizon` is how
-- far ahead a start may be reserved. `costs` has the jobs' costs by position and limit name.
--
-- If the stored overrides differ from `overrides`, the script changes nothing and returns the stored ones. Otherwise it returns
-- nil, each job's start time (false if it got none), the current time, and `Limits.key_sizes`.

local needs, sizes, overrides, horizon, costs = unpack(input, 2, 6)

local present = Limits.changed_overrides(overrides)
if present then return done(record(present, {}, now, {})) end

local partitions, starts = {}, {}
for number, needed in ipairs(needs) do
  local rates = {}
  for at, permit in ipairs(needed) do
    local name = Partitions.name(permit)
    if not partitions[name] then
      local status = Partitions.read(name)
      status.size = Limits.size_of(status, sizes)
      partitions[name] = status
    end
    rates[at] = partitions[name]
  end
  Limits.expect_job(rates, costs[number])
  local start = Limits.common_start(rates)
  if start and start <= now + horizon then
    starts[number] = start
    Limits.take_start(rates, start)
  else
    starts[number] = false
  end
end
for name, status in pairs(partitions) do
  if status.taken then Limits.record_start(name, status) end
end
return done(record(nil, starts, now, Limits.key_sizes(partitions)))
