-- flags: allocates-memory
-- Post a message to the job that holds a key, or to a new one: [now, envelope, max_size, id_for]. Returns a `Delivery`.

local envelope, max_size, id_for = Unread.decode(input[2]), input[3], input[4]

if envelope.id_key and Lasting.holder('', envelope.id_key) then return done(record('duplicate', nil)) end
require_version(ENVELOPES_VERSION)
local posted, id = Messages.deliver(envelope, max_size)
if envelope.id_key and posted == 'added' then
  Lasting.put('', envelope.id_key, envelope.id, now, id_for < NEVER and now + id_for or nil)
end
return done(record(posted, posted ~= 'duplicate' and id or nil))
