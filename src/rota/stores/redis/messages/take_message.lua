-- flags: none
-- Move the oldest message of an inbox to a running job's wait, as that wait's signal: [now, worker, id, claim, known, inbox,
-- wait]. Nothing changes if the wait already has a signal or has timed out, or if the inbox is empty. `known` is as in
-- `Links.has_all`. Returns an `Appended`.

local worker, id, claim, known, inbox, wait = unpack(input, 2, 7)

local counts = Links.counts_key(id)

-- Delete the envelope of the inbox's oldest message, number `n`, if it has one.
local function remove_envelope(n)
  local envelopes = Unread.envelopes_name(inbox)
  if call('HDEL', Links.key(id), Links.field(envelopes, n)) == 0 then return end
  if n == tonumber(call('HGET', counts, envelopes .. '\0last')) then
    call('HDEL', counts, envelopes .. '\0first', envelopes .. '\0last')
  else
    call('HSET', counts, envelopes .. '\0first', n + 1)
  end
end

local job = load(id)
if not is_current_claim(job, worker, claim) then return done(pack('lost')) end
if not Links.has_all(id, job, known) then return done(pack('diverged')) end
-- Link 1 of a wait is its signal or its timeout.
if Links.find(id, wait, 1) then return done(pack('saved')) end
local first, last = unpack(call('HMGET', counts, inbox .. '\0first', inbox .. '\0last'))
for n = tonumber(first) or 1, tonumber(last) or 0 do
  local message = Links.find(id, inbox, n)
  if message then
    Links.add(id, wait, 1, message)
    Links.remove(id, Links.field(inbox, n), message)
    remove_envelope(n)
    if n == tonumber(last) then
      call('HDEL', counts, inbox .. '\0first', inbox .. '\0last', inbox .. '\0size')
    else
      call('HSET', counts, inbox .. '\0first', n + 1)
      call('HINCRBY', counts, inbox .. '\0size', -#message[LINK_RESULT] - MESSAGE_SIZE)
    end
    break
  end
end
return done(pack('saved'))
