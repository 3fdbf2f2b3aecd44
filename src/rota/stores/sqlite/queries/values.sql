-- SQLite's expressions for the columns that may be large.

-- fragment: result_bytes
length(cast(result as blob))

-- fragment: size_entries
select json_extract(value, '$[0]') as name, json_extract(value, '$[1]') as key, json_extract(value, '$[2]') as size,
       json_extract(value, '$[3]') as burst
from json_each(:entries)
