-- The sizes of single keys of limits, the bursts of overrides, and the rechecks that follow a caller's commit.

-- fragment: set_size
-- Only the workers of 0.13 read `burst_for`.
size = excluded.size, burst = excluded.burst, burst_for = excluded.burst_for

-- fragment: key_size
-- The size that was set for the key of the partition `r`, or null. If none was set for the key as it is stored, the key is
-- looked up again without its surrounding double quotes.
coalesce((select size from rota_key_sizes as s where s.name = r.name and s.key = r.key),
         (select size from rota_key_sizes as s where s.name = r.name and s.key = trim(r.key, '"')))

-- fragment: key_burst
-- The burst of the size that `key_size` finds, or null. The key as it is stored is the longer spelling, and wins.
(select burst from rota_key_sizes as s
 where s.name = r.name and s.key in (r.key, trim(r.key, '"')) order by length(s.key) desc limit 1)

-- name: find_key_sizes
-- These partitions, [name, key], each with the size and the burst of its key.
select r.name, r.key, {key_size}, {key_burst} from ({size_entries}) as r

-- name: list_key_sizes
-- A page of the sizes, after `:name` and `:key`.
select name, key, size, burst from rota_key_sizes where (name, key) > (:name, :key) order by name, key limit :limit

-- name: set_key_sizes
-- Store those of these entries, [name, key, size, burst], that have a size.
insert into rota_key_sizes (name, key, size, burst, burst_for)
select name, key, size, burst, size from ({size_entries}) as e where size is not null order by name, key
on conflict (name, key) do update set {set_size}

-- name: clear_key_sizes
-- Delete the sizes of these keys, [name, key].
delete from rota_key_sizes where (name, key) in (select name, key from ({size_entries}) as e)

-- name: note_resizes
-- Leave the recheck of these keys, [name, key], to `promote`. Each gets a new row, so no transaction waits for another.
insert into rota_resizes (name, key) select name, key from ({size_entries}) as e

-- fragment: any_resize
(select min(id) from rota_resizes) is not null

-- name: take_resizes
-- Delete the first noted keys, and return them.
delete from rota_resizes where id in (select id from rota_resizes order by id limit :limit) returning name, key
