-- The queries for the history.

-- name: count_series
-- The number of rows in a series.
select count(*) from rota_metrics where series = :series

-- name: add_series
-- Write a row unless it exists, and return it if it was written.
insert into rota_metrics (series, position, data) values (:series, :position, :data) on conflict do nothing returning position
