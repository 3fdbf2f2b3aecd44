-- flags: read-only
-- Examine up to `budget` links to these jobs, for unfinished followers of unfinished parents: [now, ids, after, budget].
-- `after` is the last link to the first job that has been examined, or nil.
-- Returns how many jobs are done, the next call's `after`, and the parent and the follower of each link that was found.

local ids, after, budget = unpack(input, 2, 4)

local function is_unfinished(id)
  local job = load(id)
  return job and not FINAL[job[STATE]]
end

local found, examined = {}, 0
for _, id in ipairs(ids) do
  local members = call('ZRANGEBYLEX', Links.followers_key(id), after and '(' .. after or '-', '+', 'LIMIT', 0, budget)
  after = nil
  if #members > 0 and is_unfinished(id) then
    for _, member in ipairs(members) do
      local follower, field = Links.split_follower(member)
      if field ~= PREDECESSOR_FIELD and is_unfinished(follower) then found[#found + 1] = record(id, follower) end
    end
    budget = budget - #members
    if budget == 0 then
      after = members[#members]
      break
    end
  end
  examined = examined + 1
end
return done(list({pack(examined), pack(after), list(found)}))
