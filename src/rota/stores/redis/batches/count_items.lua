-- flags: read-only
-- Return how many of a group's items that have used no attempt a call could take now: [now, group, wait].

local group, wait = unpack(input, 2, 3)

return pack(call('ZCOUNT', items_key(group, 0), '-inf', now + wait))
