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

-- The links that one step of the scan for the ids of messages examines.
local ID_SCAN = 100000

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

-- Rename a hash. A Redis user need not be allowed to run RENAME, and then the hash is copied.
function Unread.rename(from, to)
  if not redis.pcall('RENAME', from, to).err then return end
  call_batched('HSET', to, call('HGETALL', from))
  call('DEL', from)
end

-- Return a job's link counters as a table of numbers for each link name.
function Unread.counters(id)
  local flat, counters = call('HGETALL', Links.counts_key(id)), {}
  for at = 1, #flat, 2 do
    local name = Links.name(flat[at])
    counters[name] = counters[name] or {}
    counters[name][flat[at]:sub(#name + 2)] = tonumber(flat[at + 1])
  end
  return counters
end

-- Divide the messages `first` to `last` of an inbox into those that stay with the job and those that move. Each part has the
-- numbers `first` and `last`, unless it is empty. The part that stays also has its `size`, the `fields` of its links, and the
-- number `starter` of the message that started the job. `is_dense` means that each number has a message with an envelope. Only
-- the first message can then stay, so the others are not examined.
function Unread.divide(id, inbox, first, last, is_dense)
  local name, stays, moves = Unread.envelopes_name(inbox), {size = 0, fields = {}}, {}
  for n = first, last do
    local has_envelope = Links.has(id, name, n)
    -- The message that started the job has the first envelope, whose job has this job's id.
    if has_envelope and (moves.first or Unread.decode(Links.find(id, name, n)[LINK_RESULT]).id ~= id) then
      moves.first = moves.first or n
      moves.last = is_dense and last or n
      if is_dense then break end
    else
      local message = Links.find(id, inbox, n)
      if message then
        stays.first, stays.last = stays.first or n, n
        stays.size = stays.size + #message[LINK_RESULT] + MESSAGE_SIZE
        table.insert(stays.fields, Links.field(inbox, n))
      end
      if has_envelope then
        stays.starter = n
        table.insert(stays.fields, Links.field(name, n))
      end
    end
  end
  return stays, moves
end

-- Store the counters of a job's links with this name, or delete them if `first` is nil. Only an inbox has a `size`.
function Unread.set_counters(id, name, first, last, size)
  local counts = Links.counts_key(id)
  if not first then return call('HDEL', counts, name .. '\0first', name .. '\0last', name .. '\0size') end
  call('HSET', counts, name .. '\0first', first, name .. '\0last', last)
  if size then call('HSET', counts, name .. '\0size', size) end
end

-- Copy those of these fields that a hash has into the table `packed`. Returns their number.
function Unread.read_into(packed, key, fields)
  local found = 0
  for at = 1, #fields, UNPACK_BATCH do
    local values = call('HMGET', key, unpack(fields, at, math.min(at + UNPACK_BATCH - 1, #fields)))
    for number, value in ipairs(values) do
      if value then packed[fields[at + number - 1]], found = value, found + 1 end
    end
  end
  return found
end

-- Return the fields that a job's links may have, apart from the ids of its messages, its envelopes and the messages of
-- `inboxes`.
function Unread.other_fields(counters, inboxes)
  local fields = {}
  for name, each in pairs(counters) do
    if not inboxes[name] and name:sub(-#ENVELOPE) ~= ENVELOPE then
      fields[#fields + 1] = Links.field(name, 0)
      for n = each.first or 1, each.last or 0 do fields[#fields + 1] = Links.field(name, n) end
    end
  end
  return fields
end

-- Copy the links that record the ids of the messages that stay with a job into the table `staying`. Returns their number.
-- `moves_from` has the arrival of each inbox's first message that moves, by the prefix of the names of that inbox's ids.
-- No counter leads to the ids of the messages that the job has read, so all ids are examined.
function Unread.read_staying_ids(staying, id, moves_from)
  local cursor, found = '0', 0
  repeat
    local page = call('HSCAN', Links.key(id), cursor, 'MATCH', POSTED .. '*', 'COUNT', ID_SCAN)
    local flat = page[2]
    for at = 1, #flat, 2 do
      local field, link = flat[at], cmsgpack.unpack(flat[at + 1])
      local from = moves_from[field:sub(1, field:find('\30', 1, true))]
      -- The link has a result only if its message was posted to the key.
      local moves = from and link[LINK_RESULT] and (Links.arrival(link) or -1) >= from
      if not moves and not staying[field] then staying[field], found = flat[at + 1], found + 1 end
    end
    cursor = page[1]
  until cursor == '0'
  return found
end

-- Move all links of a job to the hash of `parcel`, except those in `staying`, a table of packed links by field.
function Unread.move_links(id, parcel, staying)
  local fields, flat = {}, {}
  for field, packed in pairs(staying) do
    fields[#fields + 1] = field
    flat[#flat + 1] = field
    flat[#flat + 1] = packed
  end
  Unread.rename(Links.key(id), Links.key(parcel))
  call_batched('HDEL', Links.key(parcel), fields)
  call_batched('HSET', Links.key(id), flat)
end

-- Remove the unread messages that were posted to a job's key, with their envelopes and ids. The message that started the job is
-- left behind, because it could otherwise start one job after another forever.
-- A backlog passes through many jobs, so it is not copied. The job's whole hash is renamed, and the job gets back what stays.
-- Returns nil if there are no such messages, and otherwise a table:
-- - `parcel` takes the place of a job's id in the keys of the removed links and their counters.
-- - `first` is the link of the envelope that arrived first.
function Unread.take(id)
  local counters, key = Unread.counters(id), Links.key(id)
  local id_count = counters[POSTED] and counters[POSTED].count or 0
  local inboxes, numbers = {}, 0 -- the counters of each inbox that has envelopes, and how many numbers these inboxes span
  for name, each in pairs(counters) do
    if name:sub(-#INBOX) == INBOX and each.last and counters[Unread.envelopes_name(name)] then
      inboxes[name] = each
      numbers = numbers + each.last - (each.first or 1) + 1
    end
  end
  if numbers == 0 then return nil end
  local staying = {} -- the packed links that stay, by field
  local other_count = Unread.read_into(staying, key, Unread.other_fields(counters, inboxes))
  local is_dense = call('HLEN', key) == other_count + id_count + 2 * numbers
  local parcel, first, latest, moves_from = id .. ':unread', nil, 0, {}
  for inbox, each in pairs(inboxes) do
    local name = Unread.envelopes_name(inbox)
    local stays, moves = Unread.divide(id, inbox, each.first or 1, each.last, is_dense)
    Unread.read_into(staying, key, stays.fields)
    if moves.first then
      local head = Links.find(id, name, moves.first)
      if not first or Links.arrival(head) < Links.arrival(first) then first = head end
      latest = math.max(latest, Links.arrival(Links.find(id, name, moves.last)))
      moves_from[POSTED .. inbox:sub(1, -#INBOX - 1) .. '\30'] = Links.arrival(head)
      Unread.set_counters(parcel, inbox, moves.first, moves.last, each.size - stays.size)
      Unread.set_counters(parcel, name, moves.first, moves.last)
      Unread.set_counters(id, inbox, stays.first, stays.last, stays.size)
      Unread.set_counters(id, name, stays.starter, stays.starter)
    end
  end
  if not first then return nil end
  call('HSET', Links.counts_key(parcel), '\0arrival', string.format('%.0f', latest))
  if id_count > 0 then
    local left = Unread.read_staying_ids(staying, id, moves_from)
    call('HSET', Links.counts_key(id), POSTED .. '\0count', left)
    if left < id_count then call('HSET', Links.counts_key(parcel), POSTED .. '\0count', id_count - left) end
  end
  Unread.move_links(id, parcel, staying)
  return {parcel = parcel, first = first}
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
