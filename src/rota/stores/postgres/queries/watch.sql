-- Postgres's queries for processes that wait for jobs to finish.

-- name: watch
-- Have the listener notified when one of these jobs finishes.
insert into rota_watches (job, listener) select unnest(:ids), :listener on conflict do nothing

-- name: unwatch
-- Stop notifying the listener of these jobs.
delete from rota_watches where job in :ids and listener = :listener

-- name: prune_watches
-- Delete the watches of finished jobs, which a process leaves behind if it is killed.
-- `(select true from …)` is an `exists` that stays one index lookup per row; it is null if there is no match.
delete from rota_watches as w where (select true from rota_jobs where id = w.job) is null
