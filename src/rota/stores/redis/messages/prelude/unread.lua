-- What becomes of messages that a job leaves unread or drops; see `rota.stores.Store.post_to_key`.
-- A message can be posted to a unique key instead of a job. Such a message has an *envelope*, which has all that is needed to
-- deliver the message to another job. The envelope is stored as a link with the same number as the message, under the name that
-- `Unread.envelopes_name` returns.
-- A message's *arrival* is a timestamp that identifies the message within its job. The links of a message store the digits of
-- the arrival in LINK_REASON; see `Links.arrival`.

local Unread = {}

-- The suffix of the name under which an inbox's envelopes are stored. '\0310' is the byte 31 followed by the digit 0.
local ENVELOPE = '\31envelope\0310'

-- The messages that `promote` has to report, each as the fields of `rota.stores.shared.unread.Undelivered`.
local UNDELIVERED = base .. ':undelivered'

-- Return whether a job can have envelopes: it has links, and has or had a unique key. A KEY_WAITING key is gone after the first
-- claim.
function Unread.is_possible(job) return job[LINKED] and (job[KEY] or job[KEY_WAITING]) end

function Unread.envelopes_name(inbox) return inbox:sub(1, -#INBOX - 1) .. ENVELOPE end

-- Decode a `rota.model.jobs.Envelope`, with nil for JSON's null. The result has two more fields: `text` is the JSON itself, and
-- `id` is the id of the envelope's job without dashes.
function Unread.decode(text)
  local envelope = cjson.decode(text)
  for _, fields in ipairs({envelope, envelope.job}) do
    for name, value in pairs(fields) do
      if value == cjson.null then fields[name] = nil end
    end
  end
  envelope.text = text
  envelope.id = envelope.job.id:gsub('-', '')
  return envelope
end

-- Given a field of a job's link counters, return the name of an inbox if the field is the counter `last` of that inbox's
-- envelopes. Otherwise return nil. Each inbox with envelopes has one such field; see `Links.counts_key`.
function Unread.inbox_of(field)
  local ending = ENVELOPE .. '\0last'
  if field:sub(-#ending) ~= ending then return nil end
  return field:sub(1, -#ending - 1) .. INBOX
end

-- Return a job's decoded envelopes, oldest first, each with the number `n` and the `arrival` of its message.
function Unread.envelopes(id)
  local counts, found = Links.counts_key(id), {}
  for _, field in ipairs(call('HKEYS', counts)) do
    local inbox = Unread.inbox_of(field)
    if inbox then
      local name = Links.name(field)
      local first, last = unpack(call('HMGET', counts, inbox .. '\0first', field))
      for n = tonumber(first) or 1, tonumber(last) do
        local link = Links.load(id, Links.field(name, n))
        if link then
          local envelope = Unread.decode(link[LINK_RESULT])
          envelope.n = n
          envelope.arrival = Links.arrival(link)
          found[#found + 1] = envelope
        end
      end
    end
  end
  table.sort(found, function (one, other) return one.arrival < other.arrival end)
  return found
end

-- Remove and return the unread messages that were posted to a job's key, without decoding all their envelopes. The message that
-- started the job is left behind, because it could otherwise start one job after another forever.
-- Returns nil if there are no such messages, and otherwise a table:
-- - `links` and `counts` are flat lists of fields and values, to be written to another job's links and link counters.
-- - `envelopes` has the `arrival` and `text` of each message's envelope.
-- - `first` is the envelope that arrived first.
function Unread.take(id)
  local inboxes, counts = {}, Links.counts_key(id)
  for _, field in ipairs(call('HKEYS', counts)) do
    local inbox = Unread.inbox_of(field)
    if inbox then inboxes[#inboxes + 1] = inbox end
  end
  if #inboxes == 0 then return nil end
  local all = call('HGETALL', Links.key(id))
  local stored = {} -- the packed links, by field
  for at = 1, #all, 2 do stored[all[at]] = all[at + 1] end
  local taken = {links = {}, counts = {}, envelopes = {}}
  local fields = {} -- of the links that are taken
  local arrivals = {} -- the set of the taken messages' arrivals, as digits
  local latest = 0
  local function take(field)
    fields[#fields + 1] = field
    taken.links[#taken.links + 1] = field
    taken.links[#taken.links + 1] = stored[field]
  end
  local function count(field, value)
    taken.counts[#taken.counts + 1] = field
    taken.counts[#taken.counts + 1] = value
  end
  for _, inbox in ipairs(inboxes) do
    local name = Unread.envelopes_name(inbox)
    local size = 0
    local lowest, highest -- the numbers of the messages that are taken
    local first, last = unpack(call('HMGET', counts, inbox .. '\0first', name .. '\0last'))
    for n = tonumber(first) or 1, tonumber(last) do
      local envelope_field, message_field = Links.field(name, n), Links.field(inbox, n)
      local link = stored[envelope_field] and cmsgpack.unpack(stored[envelope_field])
      -- An envelope with this job's id belongs to the message that started the job. That message comes first, so once a message
      -- has been taken (`lowest` is set), no further envelope needs decoding.
      if link and (lowest or Unread.decode(link[LINK_RESULT]).id ~= id) then
        local envelope = {arrival = Links.arrival(link), text = link[LINK_RESULT]}
        if not taken.first or envelope.arrival < taken.first.arrival then taken.first = envelope end
        taken.envelopes[#taken.envelopes + 1] = envelope
        arrivals[link[LINK_REASON]] = true
        latest = math.max(latest, envelope.arrival)
        local message = cmsgpack.unpack(stored[message_field])
        size = size + #message[LINK_RESULT] + MESSAGE_SIZE
        lowest = lowest or n
        highest = n
        take(envelope_field)
        take(message_field)
      end
    end
    if lowest then
      count(inbox .. '\0first', lowest)
      count(inbox .. '\0last', highest)
      count(inbox .. '\0size', size)
      count(name .. '\0first', lowest)
      count(name .. '\0last', highest)
    end
  end
  if not taken.first then return nil end
  -- The link that records a message's id has the same arrival as the message. Take those links too.
  local ids = 0 -- how many such links are taken
  for at = 1, #all, 2 do
    local field, packed = all[at], all[at + 1]
    if field:sub(1, #POSTED) == POSTED and arrivals[cmsgpack.unpack(packed)[LINK_REASON] or ''] then
      take(field)
      ids = ids + 1
    end
  end
  count('\0arrival', string.format('%.0f', latest))
  if ids > 0 then
    count(POSTED .. '\0count', ids)
    call('HINCRBY', counts, POSTED .. '\0count', -ids)
  end
  call_batched('HDEL', Links.key(id), fields)
  return taken
end

-- Let a message be posted again, by deleting the lasting key `id_key` that records the message's id. The parameter `id` is not
-- that id, but the id of the job in the message's envelope. The key is deleted only if it still names that job, because only
-- then does it belong to this message.
function Unread.release_id(id_key, id)
  local member, holder = Lasting.find('', id_key)
  if member and holder == id then Lasting.delete(member) end
end

-- Call this when a job has ended. It reports each unread message that has an envelope. `is_dropped` means that the job is being
-- deleted. The ids of the messages are then released, so that the messages can be posted again.
function Unread.report(id, job, is_dropped)
  for _, envelope in ipairs(Unread.envelopes(id)) do
    if is_dropped and envelope.id_key then Unread.release_id(envelope.id_key, envelope.id) end
    call('RPUSH', UNDELIVERED, record(id, job[TASK], envelope.inbox, is_dropped))
    has_link_work = true
    if not caller_promotes then notify() end
  end
end

-- Return two tables: the set of the arrivals of a job's signals and messages, and the links that record message ids, by field.
function Unread.arrivals(id)
  local arrivals, ids = {}, {}
  Links.each(id, function (field, link)
    if not Links.arrival(link) then return end
    if field:sub(1, #POSTED) == POSTED then ids[field] = link else arrivals[Links.arrival(link)] = true end
  end)
  return arrivals, ids
end

-- Release the ids of the messages that a job has lost, so that they can be posted again. `had` and `ids` are the results of
-- `Unread.arrivals` from before the job's links were deleted: the set of arrivals, and the links that record message ids. A
-- message is lost if its arrival is in `had` and is no longer among the job's arrivals.
function Unread.release_ids(id, had, ids)
  if not next(ids) then return end
  local has = Unread.arrivals(id)
  for field, link in pairs(ids) do
    if had[Links.arrival(link)] and not has[Links.arrival(link)] then
      if call('HDEL', Links.key(id), field) == 1 then call('HINCRBY', Links.counts_key(id), POSTED .. '\0count', -1) end
      local lasting = link[LINK_RESULT] and cjson.decode(link[LINK_RESULT])
      if lasting then
        local id_key, job_id = lasting[1], lasting[2]
        local compact_id = job_id:gsub('-', '')
        Unread.release_id(id_key, compact_id)
      end
    end
  end
end
