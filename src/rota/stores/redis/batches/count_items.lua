-- flags: read-only
-- Return how many new items of a group a call could take now: [now, group, wait].

return pack(call('ZCOUNT', items_key(input[2], 0), '-inf', now + input[3]))
