-- SQLite's queries for the steps of a job.

-- name: lock_claims
-- No-op: a writer locks the whole file.

-- fragment: claimed_steps
-- The steps in `:entries` whose claim is current.
select j.id, json_extract(e.value, '$[2]') as name, json_extract(e.value, '$[3]') as result,
       json_extract(e.value, '$[4]') as known_name, json_extract(e.value, '$[5]') as known_n,
       json_extract(e.value, '$[6]') as step_started_at, json_extract(e.value, '$[7]') as step_took
from json_each(:entries) as e cross join rota_jobs as j
where j.id = e.key and j.worker = json_extract(e.value, '$[0]') and j.claim = json_extract(e.value, '$[1]')

-- name: save_steps
-- Return the jobs of `new_steps`, mark them as `mark_steps` does, and save the steps.
select json_group_array(json_array(id)) as packed from ({new_steps});
update rota_jobs set {steps_mark} where id in (select id from ({new_steps})) and (waits is null or expires_at is not null);
{insert_new_steps}

-- name: hide_diverged_claims
-- Negate the claim number of each job that lacks its last step, if its claim is current. `:entries` has [claim, name] by id.
update rota_jobs set claim = -claim
where rowid in (
    select j.rowid
    from json_each(:entries) as e cross join rota_jobs as j
    where j.id = e.key and j.worker = :worker and j.claim = json_extract(e.value, '$[0]')
      and (select outcome from rota_links where job = j.id and name = json_extract(e.value, '$[1]') and n = 0)
          is not 'succeeded'
)
