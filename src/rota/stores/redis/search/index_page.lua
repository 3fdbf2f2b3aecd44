-- flags: read-only
-- Read the ids in one page of a sorted index: [now, key, score, id, count]. The page starts after the entry with this id and
-- score (nil to start). If that entry has moved, entries with the same score are read again, so none is missed. Returns the ids
-- and the score of the last.

local key, score, id, count = base .. ':' .. input[2], input[3], input[4], input[5]
local from = 0
if id then from = call('ZSCORE', key, id) == score and call('ZRANK', key, id) + 1 or call('ZCOUNT', key, '-inf', '(' .. score) end
local ids = call('ZRANGE', key, from, from + count - 1)
return done(record(ids, #ids > 0 and call('ZSCORE', key, ids[#ids]) or nil))
