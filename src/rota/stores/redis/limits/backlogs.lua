-- flags: read-only
-- Count the waiting jobs of the next fairness keys of bands: [now, bands, after, limit]. `after` is the last key that was counted
-- in the first band. Returns how many bands are complete, up to `limit` keys as [key, jobs, earliest due time], and whether
-- the last of those keys ends its band.

local bands, after, limit = unpack(input, 2, 4)
local found = {}
for number, band in ipairs(bands) do
  local key = Turns.key(band)
  local counted_key = number == 1 and after or ''
  local head = Turns.first(band, '[' .. counted_key .. '\1') -- the first job of the next key
  while head do
    if #found == limit then return done(record(number - 1, found, false)) end
    local fair, due = Turns.fair_of(head), Turns.due_of(head)
    local rank = call('ZRANK', key, head)
    head = Turns.first(band, '[' .. fair .. '\1')
    local next_rank = head and call('ZRANK', key, head) or call('ZCARD', key)
    found[#found + 1] = {fair, next_rank - rank, due}
  end
  if #found == limit then return done(record(number, found, true)) end
end
return done(record(#bands, found, true))
