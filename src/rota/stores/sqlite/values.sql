-- SQLite's expressions for the columns that may be large.

-- fragment: result_bytes
length(cast(result as blob))
