-- flags: none
-- Release a worker's claimed jobs that it does not have in flight: [now, worker, in_flight]. Returns how many.

local worker, in_flight_ids = input[2], input[3]
local in_flight = set_of(in_flight_ids)
local released = 0
for _, id in ipairs(call('HKEYS', running_key(worker))) do
  if not in_flight[id] and release_job(worker, id, 'its worker never received the reply to its claim') then
    released = released + 1
  end
end
return done(pack(released))
