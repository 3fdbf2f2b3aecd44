-- flags: read-only
-- Read the held jobs of up to `limit` partitions after `after`: [now, after, limit]. Returns [waits, last]. A wait is [queue,
-- task, the number of paused jobs, when the longest wait began]. `last` is the last partition read, or nil if none follows.

local after, limit = unpack(input, 2, 3)
local partitions = call('ZRANGEBYLEX', PARTITIONS, after and '(' .. after or '-', '+', 'LIMIT', 0, limit)
local paused, since = {}, {} -- both by queue, NUL and task
for _, partition in ipairs(partitions) do
  local fields, waitlist_names = Handover.read(partition)
  local paused_until = fields.paused_until or 0
  for _, name in ipairs(waitlist_names) do
    local group = name:sub(1, -#partition - 2)
    paused[group], since[group] = paused[group] or 0, since[group] or now
    if paused_until > now then
      paused[group] = paused[group] + fields[group]
    else
      for _, priority in ipairs(call('ZRANGE', base .. ':held:priorities:' .. name, 0, -1)) do
        local due = call('ZRANGE', base .. ':held:' .. priority .. ':' .. name, 0, 0, 'WITHSCORES')[2]
        if due then since[group] = math.min(since[group], math.max(tonumber(due), paused_until)) end
      end
    end
  end
end
local waits = {}
for group, total in pairs(paused) do
  local queue, task = group:match('^([^%z]*)%z(.*)$')
  waits[#waits + 1] = {queue, task, total, since[group]}
end
return done(record(waits, #partitions == limit and partitions[limit] or nil))
