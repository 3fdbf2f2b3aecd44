-- flags: read-only
-- Read those of a job's links whose results have at most `max_bytes`: [now, id, positions, max_bytes], where a position is [name, n].
-- Returns how many positions were examined, and for each link its index in `positions`, counted from 0, followed by its fields.

local id, positions, max_bytes = unpack(input, 2, 4)

-- A result is read whole before its size is known, so a call ends after this much, and lets other clients have their turn.
local MAX_READ_BYTES = 4000000

local reply, examined, bytes = {}, 0, 0
while examined < #positions and bytes < MAX_READ_BYTES do
  local name, n = unpack(positions[examined + 1])
  local link = Links.find(id, name, n)
  if link then
    local result, is_missing = link[LINK_RESULT], false
    if type(result) == 'table' then -- a shared result, which the link names by its digest
      result = call('HGET', Links.kept_key(link[PARENT]), result[1])
      is_missing = not result
    end
    local size = result and #result or 0
    bytes = bytes + size
    if size <= max_bytes and not is_missing then
      link[LINK_RESULT] = result
      reply[#reply + 1] = record(examined, unpack(link, 1, LINK_REASON))
    end
  end
  examined = examined + 1
end
return done(list({record(examined), list(reply)}))
