-- flags: none
-- Reserve new start times for claimed jobs that missed theirs: [now, needs, sizes, overrides, horizon].
--
-- `needs` lists each job's rate partitions as [name, key]. `sizes` and `overrides` are as in `candidates`. Returns the current
-- overrides, with no changes, if they differ. Otherwise returns nil, each job's start time or false, and the time.

local needs, sizes, overrides, horizon = unpack(input, 2, 5)

local present = changed_overrides(overrides)
if present then return done(record(present, {}, now)) end

local partitions, starts = {}, {}
for number, needed in ipairs(needs) do
  local rates = {}
  for at, permit in ipairs(needed) do
    local name = partition_name(permit)
    if not partitions[name] then
      local status = read_partition(name)
      status.size = sizes[status.name]
      status.next_start = available_at(status.size, status, 0, status.started)
      partitions[name] = status
    end
    rates[at] = partitions[name]
  end
  local start = common_start(rates)
  starts[number] = start ~= nil and start <= now + horizon and start
  for _, status in ipairs(starts[number] and rates or {}) do
    status.reserved, status.next_start = start, start + status.size[2]
  end
end
for name, status in pairs(partitions) do
  if status.reserved then record_start(name, status.size[2], status.reserved) end
end
return done(record(nil, starts, now))
