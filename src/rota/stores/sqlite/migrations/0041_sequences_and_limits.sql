-- Older processes go on.

drop table rota_slots;
