-- flags: allocates-memory
-- Insert jobs in place of the missing children of a running job's step: [now, worker, id, claim, name, children], where a child
-- is [number, job]. Returns whether the worker holds the claim.

local worker, id, claim, name, children = unpack(input, 2, 6)

local job = load(id)
if not is_current_claim(job, worker, claim) then return done(pack(false)) end
local last = call('HGET', Links.counts_key(id), name .. '\0last')
for _, each in ipairs(children) do
  local n, child = unpack(each)
  local link = Links.find(id, name, n)
  if link and link[OUTCOME] == 'cancelled' and link[LINK_REASON] == MISSING then
    Links.remove(id, Links.field(name, n), link)
    add_one(child)
    -- The link to a child is not strict, and takes the child's result.
    Dependencies.link_parent(id, job, name, n, child[NEW_ID], false, true)
  end
end
-- `Links.add` has recorded each new link as the last one, so restore the true number.
if last then call('HSET', Links.counts_key(id), name .. '\0last', last) end
save(id, job)
return done(pack(true))
