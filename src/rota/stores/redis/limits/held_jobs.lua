-- flags: read-only
-- Return the ids of the first jobs that a partition holds, in claim order: [now, name, key, limit].

local limit_name, key, limit = unpack(input, 2, 4)
local partition = Partitions.name({limit_name, key})
local jobs, ids = {}, {}
for _, field in ipairs(call('HKEYS', partition_key(partition))) do
  if field:find('\0', 1, true) then -- a queue and a task
    local name, left = field .. '\0' .. partition, limit
    for _, priority in ipairs(call('ZREVRANGE', base .. ':held:priorities:' .. name, 0, limit - 1)) do
      local found = call('ZRANGE', base .. ':held:' .. priority .. ':' .. name, 0, left - 1, 'WITHSCORES')
      for at = 1, #found, 2 do
        -- `sorts_before` expects the id under the name `head`.
        jobs[#jobs + 1] = {head = found[at], due = tonumber(found[at + 1]), priority = tonumber(priority)}
      end
      left = left - #found / 2
      if left == 0 then break end
    end
  end
end
table.sort(jobs, function(one, other)
  if one.priority ~= other.priority then return one.priority > other.priority end
  return sorts_before(one, other)
end)
for at = 1, math.min(limit, #jobs) do ids[at] = jobs[at].head end
return done(pack(ids))
