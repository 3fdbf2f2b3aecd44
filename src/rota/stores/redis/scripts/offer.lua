-- flags: none
-- Offer to run the next job inserted into one of these queues: [now, worker, queues, skip_paused].

make_offer(input[2], input[3], input[4])
return pack(nil)
