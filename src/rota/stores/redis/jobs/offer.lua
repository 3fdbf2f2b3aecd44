-- flags: none
-- Offer to run the next job inserted into one of these queues: [now, worker, queues, skip_paused, limited, deliverable].

make_offer(unpack(input, 2, 6))
return pack(nil)
