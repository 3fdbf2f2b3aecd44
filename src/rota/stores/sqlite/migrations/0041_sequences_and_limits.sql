-- Older processes go on.

drop table rota_slots;

-- The last pause of a partition. A pause also sets `closed_until`, which is all that claims obey.
alter table rota_rooms add column paused_at integer;

alter table rota_rooms add column paused_until integer;

alter table rota_rooms add column paused_by text;

create index rota_rooms_paused on rota_rooms (paused_until) where paused_until is not null;

-- The own burst of an override. It applies while `size` is the size in `burst_for`, because 0.11 changes `size` alone.
alter table rota_limits add column burst integer;

alter table rota_limits add column burst_for text;

alter table rota_key_sizes add column burst integer;

alter table rota_key_sizes add column burst_for text;

-- The sizes that callers' transactions have changed, until `promote` has rechecked their held jobs. `key` is empty for a whole
-- limit.
create table rota_resizes (
    id integer primary key,
    name text not null,
    key text not null
);
