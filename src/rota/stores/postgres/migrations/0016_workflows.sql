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
    job uuid not null,
    name text collate "C" not null,
    n integer not null,
    parent uuid,
    is_strict boolean not null,
    output boolean not null,
    stage text not null,
    outcome text,
    position bigint,
    reason text,
    result text,
    primary key (job, name, n)
) with (
    autovacuum_vacuum_scale_factor = 0.02,
    autovacuum_vacuum_threshold = 10000
);

create index rota_links_parent on rota_links (parent, job) where parent is not null;

create index rota_links_pending on rota_links (job) where stage in ('new', 'ended', 'abandoned');

create index rota_links_steps on rota_links (job, position) where position is not null;

-- However a job ends, its row is deleted. A job that is not in the history then was deleted, or is not kept.
-- It touches no other job's row, so a transaction that finishes a job delays neither its followers nor their other parents.
create function rota_end_links() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $links$ declare
    ended record;
    begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    select state, reason, result into ended from ROTA_HISTORY where id = old.id;
    if old.awaited then
        update ROTA_LINKS
        set stage = 'ended', outcome = ended.state, reason = case when ended.state <> 'succeeded' then ended.reason end,
            result = case when output then ended.result end
        where parent = old.id and stage = 'open';
    end if;
    if old.waits > 0 and coalesce(ended.state = 'cancelled', old.cancelling) then
        update ROTA_LINKS
        set stage = 'abandoned'
        where ctid = any(array(
            select ctid from ROTA_LINKS where job = old.id and name > '' and stage in ('new', 'open') for update skip locked
        ));
    end if;
    if old.waits is not null and ended.state is null then
        delete from ROTA_LINKS where job = old.id and stage <> 'abandoned';
    elsif old.sequence is not null then
        update ROTA_HISTORY set sequence = old.sequence where id = old.id;
    end if;
    return null;
end $links$;

create trigger rota_job_ended after delete on rota_jobs
for each row when (old.awaited or old.waits is not null) execute function rota_end_links();

-- Every worker reads the new table, so each role gets the privileges on it that it has on the jobs.
select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false);

do $grants$ declare
    granted record;
    begin
    for granted in
        select c.relnamespace::regnamespace as schema, a.privilege_type as privilege,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class as c cross join aclexplode(c.relacl) as a
        where c.oid = current_setting('rota.jobs_table')::regclass
    loop
        execute 'grant ' || granted.privilege || ' on ' || granted.schema || '.ROTA_LINKS to ' || granted.grantee;
    end loop;
end $grants$;
