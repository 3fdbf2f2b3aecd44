-- flags: read-only
-- Count the waiting jobs of the next fairness keys of bands: [now, bands, after, limit]. `after` is the last key that was counted
-- in the first band. Returns how many bands are complete, up to `limit` keys as [key, jobs, earliest due time], and whether
-- the last of those keys ends its band.

local bands, after, limit = unpack(input, 2, 4)
local found = {}
for number, band in ipairs(bands) do
  local key = Turns.key(band)
  local head = Turns.first(band, '[' .. (number == 1 and after or '') .. '\1')
  while head do
    if #found == limit then return done(record(number - 1, found, false)) end
    local fair, rank = head:sub(1, -52), call('ZRANK', key, head)
    local due = tonumber(head:sub(-50, -33))
    head = Turns.first(band, '[' .. fair .. '\1')
    found[#found + 1] = {fair, (head and call('ZRANK', key, head) or call('ZCARD', key)) - rank, due}
  end
  if #found == limit then return done(record(number, found, true)) end
end
return done(record(#bands, found, true))
