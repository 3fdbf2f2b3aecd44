-- flags: read-only
-- Return how many new items of a group a call could take now: [now, group, wait].

local group, wait = unpack(input, 2, 3)

return pack(call('ZCOUNT', items_key(group, 0), '-inf', now + wait))
