-- Older processes go on: until the first job with a dependency, a step or a sequence is stored.

-- Whether links wait for this job's outcome.
alter table rota_jobs add column awaited boolean;

-- Set on a job that has links or a sequence: how many of its links are not counted yet.
alter table rota_jobs add column waits integer;

-- While it waits for them, it is scheduled for the year 9999, and this is its own due time.
alter table rota_jobs add column not_before bigint;

-- The unfinished jobs of a sequence run in the order of their tickets.
alter table rota_jobs add column sequence text;

alter table rota_jobs add column ticket bigint;

create index rota_jobs_sequence on rota_jobs (sequence, ticket) where sequence is not null;

alter table rota_history add column sequence text;

-- A dependency or a step of a job. A step has a position and no parent. The stages of a dependency:
--   new        the parent is not marked as awaited yet
--   open       the parent is unfinished, and its end is copied here
--   ended      the parent has finished
--   counted    the job's `waits` no longer includes it
--   abandoned  the job was cancelled, and the parent, which one of its steps enqueued, must be cancelled too
create table rota_links (
    job text not null,
    name text not null,
    n integer not null,
    parent text,
    is_strict boolean not null,
    output boolean not null,
    stage text not null,
    outcome text,
    position bigint,
    reason text,
    result text,
    primary key (job, name, n)
);

create index rota_links_parent on rota_links (parent, job) where parent is not null;

create index rota_links_pending on rota_links (job) where stage in ('new', 'ended', 'abandoned');

create index rota_links_steps on rota_links (job, position) where position is not null;

-- However a job ends, its row is deleted. A job that is not in the history then was deleted, or is not kept.
create trigger rota_job_ended after delete on rota_jobs when old.awaited or old.waits is not null begin
    update rota_links
    set stage = 'ended',
        (outcome, reason, result) = (
            select state, case when state <> 'succeeded' then reason end, case when output then result end
            from rota_history
            where id = old.id
        )
    where parent = old.id and stage in ('new', 'open', 'abandoned');
    update rota_links
    set stage = 'abandoned'
    where job = old.id and name > '' and stage in ('new', 'open')
      and coalesce((select state = 'cancelled' from rota_history where id = old.id), old.cancelling);
    delete from rota_links
    where job = (select old.id where not exists (select 1 from rota_history where id = old.id)) and stage <> 'abandoned';
    update rota_history set sequence = old.sequence where id = old.id and old.sequence is not null;
end;
