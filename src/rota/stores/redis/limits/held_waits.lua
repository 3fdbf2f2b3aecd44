-- flags: read-only
-- Read the held jobs of these partitions: [now, partitions]. Returns for each queue and task [queue, task, the number of jobs,
-- the number of paused jobs, when the longest wait began, whether the last of its partitions is paused].

local partitions = input[2]
local held, paused, since, ends_paused = {}, {}, {}, {} -- all by queue, NUL and task
for _, partition in ipairs(partitions) do
  local fields, waitlist_names = Handover.read(partition)
  local paused_until = fields.paused_until or 0
  for _, name in ipairs(waitlist_names) do
    local group = name:sub(1, -#partition - 2)
    paused[group], since[group] = paused[group] or 0, since[group] or now
    held[group], ends_paused[group] = (held[group] or 0) + fields[group], paused_until > now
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
  waits[#waits + 1] = {queue, task, held[group], total, since[group], ends_paused[group]}
end
return done(pack(waits))
