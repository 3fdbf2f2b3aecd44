-- Postgres's queries that keep a running job's row unchanged for a transaction at `repeatable read` or above.
--
-- A shielded job's progress is not stored, and its new followers and signals stay pending, as if it were
-- locked. Unlike a lock, the shield delays neither a cancellation nor a rescue. It ends with its claim.

-- fragment: is_shielded
(shielded_claim is not distinct from claim and worker is not null)

-- fragment: link_is_unshielded
-- Whether settling a link would change no shielded job. Settling a new link changes the link's parent, and settling an ended
-- link changes the job that owns the link.
(select {is_shielded} from rota_jobs where id = case stage when 'new' then parent when 'ended' then job end) is not true

-- fragment: is_listed_claim
-- Whether this worker still has a job, under the claim that `:entries` gives for it.
id in :ids and worker = :worker and claim = (:entries ->> (id::text))::integer

-- name: shield_jobs
-- Raise or lower the shields of running jobs, and return the ids of the jobs that were skipped because they are locked.
-- `entries` has the claim by job id. With `has_steps`, the query also does the work of `mark_steps`.
with owned as materialized (
    select id from rota_jobs where {is_listed_claim}
), changed as (
    update rota_jobs
    set shielded_claim = case when :shielded then claim end,
        waits = case when :has_steps then coalesce(waits, 0) else waits end,
        expires_at = case when :has_steps then null else expires_at end
    where id = any(array(
        select id
        from rota_jobs
        where {is_listed_claim}
        for no key update skip locked
    ))
    returning id
)
select id from owned except select id from changed

-- name: mark_links
-- Like `mark_steps`, which a shielded job gets when its shield is lowered.
update rota_jobs set {steps_mark}
where {needs_steps_mark} and not {is_shielded}

-- name: isolation_level
-- The isolation level of the transaction. Unlike a query, this takes no snapshot, so `set transaction` may follow.
show transaction_isolation
