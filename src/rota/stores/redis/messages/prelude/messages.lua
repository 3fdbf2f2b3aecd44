-- Posting messages.

local Messages = {}

-- Append a message to an unfinished job's inbox, and wake the job. Its id and its envelope get its arrival. Returns a `Posted`.
function Messages.append(id, job, inbox, value, max_size, posted, envelope)
  if posted and Links.load(id, Links.field(posted, 1)) then return 'duplicate' end
  local last, size = unpack(call('HMGET', Links.counts_key(id), inbox .. '\0last', inbox .. '\0size'))
  if (size or 0) + #value + MESSAGE_SIZE > max_size then return 'full' end
  require_version(SIGNALS_VERSION)
  local n, message = (last or 0) + 1, Links.arriving(id, value)
  local function beside(result) return {nil, false, false, 'succeeded', result, message[LINK_REASON]} end
  if posted then Links.add(id, posted, 1, beside(envelope and cjson.encode({envelope.id_key, envelope.job.id}))) end
  Links.add(id, inbox, n, message)
  if envelope then Links.add(id, Unread.envelopes_name(inbox), n, beside(envelope.text)) end
  job[LINKED] = true
  Settle.wake(id, job)
  save(id, job)
  return 'added'
end

-- Add the job of an envelope, unless another holds its key. Returns the id of that one.
function Messages.start(envelope)
  local new, copied = envelope.job, {}
  for name, field in pairs({--[[OPTIONS]]}) do copied[field] = new[name] or nil end
  local holder = add_one({
    envelope.id, new.task, new.queue, new.args, new.priority, new.run_at, new.delay, new.max_attempts, new.key, false, new.context,
    nil, new.expires, new.expires_at, nil, nil, nil, nil, copied,
  })
  flush()
  return holder
end

-- Post a message to the holder of its key, or else to a new job. Returns a `Posted` and that job's id.
function Messages.deliver(envelope, max_size)
  local id = Messages.start(envelope) or envelope.id
  return Messages.append(id, load(id), envelope.inbox, envelope.value, max_size, envelope.posted, envelope), id
end

-- Give what `Unread.take` has returned to the key's next job. A new job gets the links as they are.
function Messages.hand_over(taken)
  local first = Unread.decode(taken.first[2])
  if load(first.id) or Messages.start(first) then
    table.sort(taken.envelopes, function (one, other) return one[1] < other[1] end)
    for _, each in ipairs(taken.envelopes) do Messages.deliver(Unread.decode(each[2]), math.huge) end
    return
  end
  local job = load(first.id)
  call_batched('HSET', Links.key(first.id), taken.links)
  call_batched('HSET', Links.counts_key(first.id), taken.counts)
  job[LINKED] = true
  save(first.id, job)
end
