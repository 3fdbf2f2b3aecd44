-- The sizes of single keys of limits.

-- fragment: key_size
-- The size that was set for the key of the partition `r`, or null. If none was set for the key as it is stored, the key is
-- looked up again without its surrounding double quotes.
coalesce((select size from rota_key_sizes as s where s.name = r.name and s.key = r.key),
         (select size from rota_key_sizes as s where s.name = r.name and s.key = trim(r.key, '"')))

-- name: find_key_sizes
-- These partitions, [name, key], each with the size of its key.
select r.name, r.key, {key_size} from ({size_entries}) as r

-- name: list_key_sizes
-- A page of the sizes, after `:name` and `:key`.
select name, key, size from rota_key_sizes where (name, key) > (:name, :key) order by name, key limit :limit

-- name: set_key_sizes
-- Store those of these entries, [name, key, size], that have a size.
insert into rota_key_sizes (name, key, size)
select name, key, size from ({size_entries}) as e where size is not null order by name, key
on conflict (name, key) do update set size = excluded.size

-- name: clear_key_size
-- Delete the size of a key.
delete from rota_key_sizes where name = :name and key = :key
