-- Postgres's queries for claims of plain jobs. Each claim query has a second form, whose name begins with `plain_`.

-- fragment: first_jobs
-- The jobs in `listed`, with the columns that show whether they are plain.
-- `offset 0` keeps the planner from flattening a subquery into a join.
select job.*
from listed
cross join lateral (select task, queue, priority, fair, held_limit from rota_jobs where id = listed.id offset 0) as job

-- fragment: fills_claim
(select count(*) from listed) = :limit

-- fragment: ids_if_plain
-- Replaces `ids_within_max_bytes`, and selects no ids if the jobs need `admit`. The check is part of the claim's statement, so
-- that it sees the same jobs as the claim. An update of no rows returns nothing, so the setting `rota.needs_admit` carries the
-- check's result to `plain_claim_status`.
{ids_within_max_bytes} and (select set_config('rota.needs_admit', ({needs_admit})::text, true)) = 'false'

-- name: plain_claim_status
-- Whether the claim before it left its jobs to `admit`, and the time until a partition gains capacity. A claim that finds no
-- jobs may skip its check.
select coalesce(current_setting('rota.needs_admit', true) = 'true', false)
           or exists (select 1 from rota_rooms as r where {partition_is_due}),
       ({next_opening}) - :now
