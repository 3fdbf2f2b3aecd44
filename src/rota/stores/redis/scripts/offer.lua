-- flags: none
-- Offer to run the next job inserted into one of these queues: [now, worker, queues, skip_paused]. The offer lasts until a
-- job is delivered, the worker finishes or claims, or a queue is paused, and for a few seconds at most.

local worker, queues = input[2], input[3]
if input[4] then queues = unpaused(queues) end
if call('HEXISTS', WORKERS, worker) == 1 then call('HSET', OFFERS, worker, pack(queues, now)) end
return pack(nil)
