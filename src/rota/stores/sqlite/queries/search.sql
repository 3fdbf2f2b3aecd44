-- SQLite's queries for inspecting the store.

-- name: permit_holders
-- The running jobs that hold a permit of a partition.
select distinct j.id
from {each_permit} cross join rota_jobs as j
where p.name = :name and p.key = :key and j.id = permit.key and j.claim = permit.value and j.worker is not null
order by j.id
limit :limit

-- fragment: is_past_cursor
-- SQLite cannot seek to a bound inside an `or`, and would read all earlier pages again. Every id sorts before 'g'.
id < coalesce(:before, 'g')

-- fragment: has_pattern
-- The operator that matches a text against a search pattern.
glob

-- fragment: has_escape
-- Whether the arguments or the context have a Unicode escape of JSON, which a pattern would not match as its character.
(instr(args, '\u') or instr(context, '\u'))

-- fragment: scan_summary
-- The number of jobs that a scan examined, their lowest and highest id, and the ids of the jobs that match.
count(*), min(id), max(id), group_concat(id) filter (where matches)

-- fragment: job_text
-- The searched values, joined by spaces.
printf('%s %s %s %s %s %s %s %s %s', {searched_values})

-- fragment: scan_newest
-- The parts of this union are plain selects. SQLite merges those in order, but would sort the rows if they were subqueries.
{older_unfinished}
union all
{older_finished}
union all
{older_failed}
union all
{older_cancelled}
order by id desc
limit :limit

-- fragment: scan_oldest
{newer_unfinished}
union all
{newer_finished}
union all
{newer_failed}
union all
{newer_cancelled}
order by id
limit :limit

-- fragment: is_owned_match
-- Whether a job is the owner's, and matches the filter. It repeats the expressions of the owner indexes.
instr(context, '"rota.user"') > 0 and {matches_queue_and_task}
and case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end = substr(:owner, 1, 200)
and id < :before

-- fragment: owned_order
-- The sort key with which the owner indexes give the newest jobs first.
id desc
