-- flags: read-only
-- List the partitions after `after`, ordered by name and key: [now, after, limit, only]. Returns each as [partition, running,
-- held, started, keep, closed, used, wanted, paused_at, paused_until, paused_by], where a partition is its limit's name, NUL and
-- its key. If `only` is given, the script lists those partitions instead.

local after, limit, only = unpack(input, 2, 4)
local from = after and '(' .. after or '-'
local reply = {}
for _, partition in ipairs(only or call('ZRANGEBYLEX', PARTITIONS, from, '+', 'LIMIT', 0, limit)) do
  local fields = {partition}
  local found = call(
    'HMGET', partition_key(partition),
    'running', 'held', 'started', 'keep', 'closed', 'used', 'wanted', 'paused_at', 'paused_until', 'paused_by'
  )
  local paused_by = table.remove(found)
  for at, text in ipairs(found) do
    fields[at + 1] = tonumber(text)
  end
  fields[11] = paused_by or nil
  reply[#reply + 1] = record(unpack(fields, 1, 11))
end
return done(list(reply))
