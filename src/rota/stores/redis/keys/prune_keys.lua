-- flags: none
-- Delete up to `limit` expired lasting keys: [now, limit, span]. The key of a request that still has a job is extended by `span`
-- instead. Returns how many keys were deleted or extended.

local limit, span = unpack(input, 2, 3)

local function has_job(request)
  for _, id in ipairs(request[REQUEST_JOBS]) do
    if call('EXISTS', base .. ':job:' .. id) == 1 then return true end
  end
end

local members = call('ZRANGEBYSCORE', LASTING_EXPIRY, '-inf', now, 'LIMIT', 0, limit)
call_batched('ZREM', LASTING_KEYS, members)
call_batched('ZREM', LASTING_EXPIRY, members)
for _, member in ipairs(members) do
  local request = Lasting.request(member)
  if request and has_job(request) then
    request[REQUEST_EXPIRES_AT] = now + span
    Lasting.put(unpack(request))
  end
end
return done(pack(#members))
