-- Posting messages. A message goes to a given job, or to whichever job holds a given unique key. A message to a key has an
-- *envelope*, which `unread.lua` describes.

local Messages = {}

-- Append a message to an unfinished job's inbox, and wake the job. Returns 'added', 'duplicate' or 'full', which are values of
-- the Python enum `Posted`.
-- A message takes up to three links:
-- - The message itself.
-- - If the message has an id, a link that records the id. The parameter `posted` is the name of that link.
-- - If the message was posted to a key, a link that holds the `envelope`.
-- All three links get the same *arrival*, a timestamp that identifies the message within its job.
function Messages.append(id, job, inbox, value, max_size, posted, envelope)
  if posted and Links.find(id, posted, 1) then return 'duplicate' end
  local last, size = unpack(call('HMGET', Links.counts_key(id), inbox .. '\0last', inbox .. '\0size'))
  if (size or 0) + #value + MESSAGE_SIZE > max_size then return 'full' end
  local n = (last or 0) + 1
  local message = Links.arriving(id, value)
  -- Return a link without a parent that holds `result`. LINK_REASON stores the arrival; see `links.lua`.
  local function with_same_arrival(result) return {nil, false, false, 'succeeded', result, message[LINK_REASON]} end
  if posted then
    local lasting_key = envelope and cjson.encode({envelope.id_key, envelope.job.id}) -- for `Unread.release_ids`
    Links.add(id, posted, 1, with_same_arrival(lasting_key))
  end
  Links.add(id, inbox, n, message)
  if envelope then Links.add(id, Unread.envelopes_name(inbox), n, with_same_arrival(envelope.text)) end
  job[LINKED] = true
  Settle.wake(id, job)
  save(id, job)
  return 'added'
end

-- Add the job of an envelope, unless another job holds its unique key. Returns the id of that holder, or nil if there is none.
function Messages.start(envelope)
  local new, copied = envelope.job, {}
  -- The loader fills this table with `records.OPTIONS`: the number of each option's field, by its name.
  for name, field in pairs({--[[OPTIONS]]}) do copied[field] = new[name] or nil end
  local holder = add_one({
    envelope.id, new.task, new.queue, new.args, new.priority, new.run_at, new.delay, new.max_attempts, new.key,
    false, -- key_waiting
    new.context,
    nil, -- exact
    new.expires, new.expires_at,
    nil, nil, nil, nil, -- replace, max_delay, after, sequence
    copied,
  })
  flush()
  return holder
end

-- Post a message to the holder of its unique key, or else to a new job. Returns the result of `Messages.append` and the id of
-- the job that the message was posted to.
function Messages.deliver(envelope, max_size)
  local id = Messages.start(envelope) or envelope.id
  return Messages.append(id, load(id), envelope.inbox, envelope.value, max_size, envelope.posted, envelope), id
end

-- Give the unread messages that `Unread.take` has removed to the next job with their unique key. This first tries to add the
-- job of the earliest message's envelope. If that job is added, it gets the links and their counters unchanged.
function Messages.hand_over(taken)
  local parcel, first = taken.parcel, Unread.decode(taken.first[LINK_RESULT])
  -- No job is added if the envelope's job already exists, or if another job holds the key. The messages are then posted one by
  -- one.
  if load(first.id) or Messages.start(first) then
    for _, envelope in ipairs(Unread.envelopes(parcel)) do Messages.deliver(envelope, math.huge) end
    call('DEL', Links.key(parcel), Links.counts_key(parcel))
    return
  end
  local job = load(first.id)
  Unread.rename(Links.key(parcel), Links.key(first.id))
  Unread.rename(Links.counts_key(parcel), Links.counts_key(first.id))
  job[LINKED] = true
  save(first.id, job)
end
