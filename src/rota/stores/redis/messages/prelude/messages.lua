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

-- Post a message to the holder of its key, or else to a new job. Returns a `Posted` and that job's id.
function Messages.deliver(envelope, max_size)
  local new, copied = envelope.job, {}
  for name, field in pairs({--[[OPTIONS]]}) do copied[field] = new[name] or nil end
  local id = add_one({
    envelope.id, new.task, new.queue, new.args, new.priority, new.run_at, new.delay, new.max_attempts, new.key, false, new.context,
    nil, new.expires, new.expires_at, nil, nil, nil, nil, copied,
  }) or envelope.id
  flush()
  return Messages.append(id, load(id), envelope.inbox, envelope.value, max_size, envelope.posted, envelope), id
end
