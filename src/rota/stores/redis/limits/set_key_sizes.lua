-- flags: none
-- Set or clear the sizes of keys, and recheck these partitions: [now, sizes, partitions, version]. A size is [name, key, text].

for _, each in ipairs(input[2]) do
  local partition = Partitions.name(each)
  local old = call('ZRANGEBYLEX', KEY_SIZES, '[' .. partition .. '\0', '(' .. partition .. '\1')[1]
  if old then call('ZREM', KEY_SIZES, old) end
  if each[3] then
    require_version(input[4])
    call('ZADD', KEY_SIZES, 0, partition .. '\0' .. each[3])
  end
end
for _, permit in ipairs(input[3]) do Partitions.request_recheck(Partitions.name(permit)) end
return done(pack(nil))
