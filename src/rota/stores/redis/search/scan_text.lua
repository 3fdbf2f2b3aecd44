-- flags: read-only
-- Search the texts of jobs: [now, filter, start, scan_count, ids, oldest_first, patterns, keeps_escaped]. The jobs are chosen
-- as in `scan.lua`. Each pattern is [Lua pattern, whether it is plain text]. The search stops early after MAX_TEXT_BYTES.
--
-- Returns the number of ids chosen, the number of ids examined, the last id examined, and the ids of the jobs that may match.

local MAX_TEXT_BYTES = 500000

local filter, start, scan_count, ids, oldest_first, patterns, keeps_escaped = unpack(input, 2, 8)
if oldest_first and not ids then ids = ids_after(start, scan_count) end
ids = ids or call('ZREVRANGEBYLEX', ALL, start and '(' .. start or '+', '-', 'LIMIT', 0, scan_count)
local matches = matching(filter)
local found, examined, bytes = {}, 0, 0

-- Return the searchable texts that are not in a job's packed form: its last exception type, and the fields that are stored out
-- of line, which have the value `true`.
local function other_texts(id, packed)
  local _, claims = plain_header(packed)
  if claims == 0 then return '' end -- a plain job that was never claimed has no other texts
  local job, text = load(id), ''
  for _, field in ipairs({ARGS, CONTEXT, REASON}) do
    if job[field] == true then text = text .. '\0' .. (call('HGET', texts_key(id), field) or '') end
  end
  return job[REASON] and text .. '\0' .. last_error_type(id) or text
end

-- Whether a text contains every pattern. With `keeps_escaped`, a text with a Unicode escape passes too, because the escape may
-- stand for a character of a pattern.
local function may_match(text)
  for _, each in ipairs(patterns) do
    local pattern, is_plain_text = each[1], each[2]
    if not text:find(pattern, 1, is_plain_text) then return keeps_escaped and text:find('\\u', 1, true) end
  end
  return true
end

fetch_intact(ids)
for at, id in ipairs(ids) do
  local packed = job_cache[id]
  if packed then
    local text = packed .. id .. other_texts(id, packed)
    if may_match(text) and matches(id) then found[#found + 1] = id end
    bytes = bytes + #text
  end
  examined = at
  if bytes > MAX_TEXT_BYTES then break end
end
return done(record(#ids, examined, ids[examined], found))
