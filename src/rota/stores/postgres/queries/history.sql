-- The queries of `SeriesStore`. A range is [series, first, last], and an entry is [series, position, data].
-- `offset 0` keeps a lateral subquery from being flattened, so that each range is one index scan.

-- fragment: in_wanted_range
-- Whether a row is in the range `wanted`, which is [series, first, last].
series = wanted ->> 0 and position between (wanted ->> 1)::bigint and (wanted ->> 2)::bigint

-- name: read_series
-- The rows in these ranges, and one row without a series that has the current time.
select null, :now, null
union all
select found.*
from jsonb_array_elements(:ranges) as wanted, lateral (
    select series, position, data
    from rota_metrics
    where {in_wanted_range}
    offset 0
) as found

-- name: put_series
-- Write rows, replacing those at the same positions.
insert into rota_metrics (series, position, data)
select entry ->> 0, (entry ->> 1)::bigint, entry ->> 2
from jsonb_array_elements(:entries) as entry
on conflict (series, position) do update set data = excluded.data

-- name: swap_series
-- Replace a row if it has the expected data, and return it if it was replaced. Does not wait for a concurrent swap.
update rota_metrics
set data = :data
where series = :series and position = (
    select position from rota_metrics where series = :series and position = :position and data = :expected for update skip locked
)
returning position

-- name: delete_series
-- Delete the rows in these ranges.
delete from rota_metrics
where ctid = any(array(
    select found.ctid
    from jsonb_array_elements(:ranges) as wanted, lateral (
        select ctid
        from rota_metrics
        where {in_wanted_range}
        offset 0
    ) as found
))
