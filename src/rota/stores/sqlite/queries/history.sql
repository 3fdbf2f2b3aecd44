-- The queries of `SeriesStore`. A range is [series, first, last], and an entry is [series, position, data].

-- fragment: wanted_range.series
-- The fields of the range `wanted`.
json_extract(wanted.value, '$[0]')

-- fragment: wanted_range.first
json_extract(wanted.value, '$[1]')

-- fragment: wanted_range.last
json_extract(wanted.value, '$[2]')

-- fragment: in_wanted_range
-- Whether a row is in the range `wanted`.
series = {wanted_range.series} and position between {wanted_range.first} and {wanted_range.last}

-- name: read_series
-- The rows in these ranges, and one row without a series that has the current time.
select null, :now, null
union all
select series, position, data
from json_each(:ranges) as wanted
cross join rota_metrics
where {in_wanted_range}

-- name: put_series
-- Write rows, replacing those at the same positions. `where true` keeps SQLite from parsing `on conflict` as part of a join.
insert into rota_metrics (series, position, data)
select json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]')
from json_each(:entries)
where true
on conflict (series, position) do update set data = excluded.data

-- name: swap_series
-- Replace a row if it has the expected data, and return it if it was replaced.
update rota_metrics set data = :data where series = :series and position = :position and data = :expected returning position

-- name: delete_series
-- Delete the rows in these ranges.
delete from rota_metrics
where rowid in (
    select rota_metrics.rowid
    from json_each(:ranges) as wanted
    cross join rota_metrics
    where {in_wanted_range}
)
