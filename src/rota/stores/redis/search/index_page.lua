-- flags: read-only
-- Read the ids in one page of a sorted index: [now, name, score, id, page_size]. The page starts after the entry with this id
-- and score, or at the beginning if they are nil. If that entry has moved or is gone, the page starts at the first entry with
-- that score, so entries may be repeated but none is missed. Returns the ids and the score of the last id.

local name, score, id, page_size = unpack(input, 2, 5)
local key = base .. ':' .. name
local from = 0
if id and call('ZSCORE', key, id) == score then
  from = call('ZRANK', key, id) + 1
elseif id then
  from = call('ZCOUNT', key, '-inf', '(' .. score)
end
local ids = call('ZRANGE', key, from, from + page_size - 1)
return done(record(ids, #ids > 0 and call('ZSCORE', key, ids[#ids]) or nil))
