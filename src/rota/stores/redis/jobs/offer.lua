-- flags: none
-- Offer to run the next job inserted into one of these queues: [now, worker, queues, skip_paused, limited, deliverable]. See
-- `make_offer`.

local worker, queues, skip_paused, limited, deliverable = unpack(input, 2, 6)

make_offer(worker, queues, skip_paused, limited, deliverable)
return pack(nil)
