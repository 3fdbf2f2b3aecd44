-- Older processes go on.

drop table rota_slots;

-- The last pause of a partition. A pause also sets `closed_until`, which is all that claims obey.
alter table rota_rooms add column paused_at integer;

alter table rota_rooms add column paused_until integer;

alter table rota_rooms add column paused_by text;

create index rota_rooms_paused on rota_rooms (paused_until) where paused_until is not null;
