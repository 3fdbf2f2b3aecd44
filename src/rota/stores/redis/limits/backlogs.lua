-- flags: read-only
-- Count the waiting jobs of each fairness key in these bands, for up to `limit` keys: [now, bands, after, limit]. `after` is
-- the last key that an earlier call counted in the first band. Returns the number of bands that are completely counted, the
-- keys as [key, jobs, earliest due time], and whether the last returned key is the last of its band.

local bands, after, limit = unpack(input, 2, 4)
local found = {}
for number, band in ipairs(bands) do
  local key = Turns.key(band)
  -- A key followed by '\1' sorts after all members of that key. Starting after '' leaves out the jobs without a key.
  local counted_key = number == 1 and after or ''
  local head = Turns.first(band, '[' .. counted_key .. '\1') -- the first job of the next key
  while head do
    if #found == limit then return done(record(number - 1, found, false)) end
    local fair, due = Turns.fair_of(head), Turns.due_of(head)
    local rank = call('ZRANK', key, head)
    head = Turns.first(band, '[' .. fair .. '\1')
    -- A key's members are adjacent, so their number is the distance to the next key's first member or to the end of the set.
    local next_rank = head and call('ZRANK', key, head) or call('ZCARD', key)
    found[#found + 1] = {fair, next_rank - rank, due}
  end
  if #found == limit then return done(record(number, found, true)) end
end
return done(record(#bands, found, true))
