-- Older processes go on: a start of theirs leaves `unit_span_for` behind, so its debt is paid off at the current rate.

alter table rota_rooms add column unit_span real;

alter table rota_rooms add column unit_span_for integer;

create index rota_rooms_closed on rota_rooms (name, closed_until) where closed_until is not null;
