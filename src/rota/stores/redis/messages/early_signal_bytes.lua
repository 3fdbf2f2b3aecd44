-- flags: read-only
-- Return whether a signal would be early and, if so, the total size of the early signals that the job already has: [now, id,
-- name].

local id, name = unpack(input, 2, 3)

-- Link 0 of a name is the job's wait, and link 1 is the signal. A signal is early if its wait has not begun.
if Links.has(id, name, 0) or Links.has(id, name, 1) then return done(record(false, 0)) end
local ending = SIGNAL .. '\0last'
local bytes = 0
for _, field in ipairs(call('HKEYS', Links.counts_key(id))) do
  if field:sub(-#ending) == ending and not Links.has(id, Links.name(field), 0) then
    local signal = Links.find(id, Links.name(field), 1)
    if signal and signal[LINK_RESULT] then bytes = bytes + #signal[LINK_RESULT] end
  end
end
return done(record(true, bytes))
