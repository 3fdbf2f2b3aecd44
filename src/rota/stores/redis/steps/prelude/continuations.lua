-- Continuing a job as new.

-- Delete the links with this name.
local function delete_name(id, name)
  local counts = Links.counts_key(id)
  local last = tonumber(call('HGET', counts, name .. '\0last')) or 0
  for n = 0, last do
    local field = Links.field(name, n)
    local link = Links.load(id, field)
    if link then
      Links.remove(id, field, link)
      call('ZREM', LINK_WORK, COUNT .. id .. field, ARM .. id .. field, RETRY_CHILD .. id .. field)
    end
  end
  call('HDEL', counts, name .. '\0order', name .. '\0last', name .. '\0total', name .. '\0succeeded', name .. '\0failed')
end

-- Apply a `rota.model.workflows.Continuation` to a running job, which the caller then requeues.
local function continue_job(id, job, continuation)
  local args, names, signals, streams, mark, version = unpack(continuation, 1, 6)
  local counts, kept = Links.counts_key(id), {}
  -- Set aside the signals to keep, under their new names. Link 1 of a wait is its signal.
  for _, each in ipairs(signals) do
    local old_name, new_name = each[1], each[2]
    local signal = Links.load(id, Links.field(old_name, 1))
    if signal and signal[OUTCOME] == 'succeeded' then kept[new_name] = signal end
  end
  -- Delete all steps. Only a step has the counter `order`.
  for _, field in ipairs(call('HKEYS', counts)) do
    if field:sub(-6) == '\0order' then delete_name(id, Links.name(field)) end
  end
  for _, name in ipairs(names) do delete_name(id, name) end
  for name, signal in pairs(kept) do Links.add(id, name, 1, signal) end
  -- Delete each stream's items before number `last`. That item stays without its value, so that no number is used twice.
  for _, each in ipairs(streams) do
    local name, last = each[1], each[2]
    local first = tonumber(call('HGET', counts, name .. '\0first')) or 1
    for n = first, last - 1 do call('HDEL', Links.key(id), Links.field(name, n)) end
    Dependencies.clear_items(id, {{name, last, last}})
    call('HSET', counts, name .. '\0first', last)
  end
  if mark then Links.add(id, CONTINUED, 1, {nil, false, false, 'succeeded', mark}) end
  call('DEL', attempts_key(id))
  call('HDEL', texts_key(id), CAUSES)
  set_text(id, job, ARGS, args)
  set_text(id, job, PROGRESS, nil)
  -- The running attempt becomes the job's first.
  job[EXCUSED] = job[CLAIM] - 1
  job[LOSSES], job[SPARED], job[WAITS] = nil, nil, nil
  job[TASK_VERSION] = version
end
