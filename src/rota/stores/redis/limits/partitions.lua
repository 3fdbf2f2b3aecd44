-- flags: read-only
-- List the partitions between `after` and `before`, ordered by name and key: [now, after, limit, only, before]. Returns each as
-- [partition, running, held, started, keep, closed, used, wanted, paused_at, paused_until, paused_by, unit_span], where a
-- partition is its limit's name, NUL and its key. If `only` is given, the script lists those partitions instead.

local after, limit, only, before = unpack(input, 2, 5)
local from, to = after and '(' .. after or '-', before and '(' .. before or '+'
local reply = {}
for _, partition in ipairs(only or call('ZRANGEBYLEX', PARTITIONS, from, to, 'LIMIT', 0, limit)) do
  local fields = {partition}
  local found = call(
    'HMGET', partition_key(partition),
    'running', 'held', 'started', 'keep', 'closed', 'used', 'wanted', 'paused_at', 'paused_until', 'paused_by',
    'unit_span', 'unit_span_for'
  )
  local started = found[3]
  local paused_by, unit_span, unit_span_for = unpack(found, 10, 12)
  for at = 1, 9 do
    fields[at + 1] = tonumber(found[at])
  end
  fields[11] = paused_by or nil
  fields[12] = Partitions.last_unit_span(started, unit_span, unit_span_for)
  reply[#reply + 1] = record(unpack(fields, 1, 12))
end
return done(list(reply))
