-- flags: read-only
-- Return the kept outcomes of these jobs, each as [id, outcome]: [now, ids].

local ids = input[2]

local reply = {}
for _, id in ipairs(ids) do
  local kept = call('HGET', Links.kept_key(id), 'outcome')
  if kept then reply[#reply + 1] = array(2) .. pack(id) .. kept end
end
return done(list(reply))
