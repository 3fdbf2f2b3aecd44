-- flags: read-only
-- Return whether a signal would be early, and if so the size of the early signals that the job has: [now, id, name].

local id, name = unpack(input, 2, 3)
local function has(each, n) return call('HEXISTS', Links.key(id), Links.field(each, n)) == 1 end
if has(name, 0) or has(name, 1) then return done(record(false, 0)) end
local bytes, ending = 0, SIGNAL .. '\0last'
for _, field in ipairs(call('HKEYS', Links.counts_key(id))) do
  if field:sub(-#ending) == ending and not has(Links.name(field), 0) then
    local signal = Links.load(id, Links.field(Links.name(field), 1))
    bytes = bytes + #(signal and signal[LINK_RESULT] or '')
  end
end
return done(record(true, bytes))
