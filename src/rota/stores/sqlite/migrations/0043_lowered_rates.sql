-- Older processes go on: what they have used of a rate still counts in full if you lower that rate.

alter table rota_rooms add column unit_span real;

alter table rota_rooms add column unit_span_for integer;

create index rota_rooms_closed on rota_rooms (name, closed_until) where closed_until is not null;
