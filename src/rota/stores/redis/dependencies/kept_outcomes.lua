-- flags: read-only
-- Return the kept outcomes of these jobs, each as [id, outcome]: [now, ids].

local reply = {}
for _, id in ipairs(input[2]) do
  local kept = call('HGET', Links.kept_key(id), 'outcome')
  if kept then reply[#reply + 1] = array(2) .. pack(id) .. kept end
end
return done(list(reply))
