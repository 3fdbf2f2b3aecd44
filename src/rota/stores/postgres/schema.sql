-- The schema that the scripts in `migrations/` create. `make schema` writes this file, so do not edit it.
-- It is for reading, and Rota never runs it. To create a store, run `rota migrate`.

-- The migrations that have run.
create table rota_migrations (
    version integer primary key,
    name text not null,
    applied_at bigint not null,
    -- Which version of the tables a process must know to use the store as it is since this migration. Whoever knows limits could
    -- use all that came before.
    needs integer not null default 2
);

-- A job that is not finished. It runs when it has a worker; its state then says where it was claimed from, so that a claim
-- changes no indexed column and is written beside the row that it replaces (fillfactor). No index may know the worker.
-- Rows live for seconds, so vacuum comes by the count of dead rows, not by their share, and does not rest.
-- A claim adds its worker and its moment to a row, which makes the smallest one half as long again. In pages that were filled
-- by half, a quarter of all claims found no space beside their row and had to write to the indexes.
create table rota_jobs (
    id uuid primary key,
    task text not null,
    queue text not null,
    args text not null,
    priority integer not null,
    due bigint not null,
    state text not null check (state in ('scheduled', 'queued', 'held')),
    max_attempts integer not null,
    key text,
    key_waiting boolean not null default false,
    created_at bigint not null,
    claim integer not null default 0,
    excused integer not null default 0,
    looks integer not null default 0,
    worker text,
    claimed_at bigint,
    cancelling boolean not null default false,
    reason text,
    progress text,
    -- The limit that holds a job; of a queued one, the limit that held it last.
    held_limit text,
    held_key text,
    -- The values of context variables that a job was enqueued with.
    context text,
    -- When a job that has not started is cancelled.
    expires_at bigint,
    -- Set on a debounced job: how many later calls replaced its arguments, and the latest time to which they can postpone it.
    replaced integer,
    max_due bigint,
    -- Whether links wait for this job's outcome.
    awaited boolean,
    -- Set on a job that has links or a sequence: how many of its links are not counted yet.
    waits integer,
    -- While it waits for them, it is scheduled for the year 9999, and this is its own due time.
    not_before bigint,
    -- The unfinished jobs of a sequence run in the order of their tickets.
    sequence text,
    ticket bigint,
    -- The latest claim under which a start of the task function was recorded. Workers record only last attempts and jobs that run
    -- at most once.
    started integer,
    -- Set by the start of a job that runs at most once, and cleared when the job asks to run again.
    at_most_once boolean,
    -- The transaction that inserted the job, or that last gave it a new position among the waiting jobs. It lets a worker find the
    -- jobs that are new since a snapshot, however late they were committed. A claim does not change it.
    -- It is not an xid8, because tools that reflect the schema warn about that type.
    changed_by bigint default pg_current_xact_id()::text::bigint,
    -- Whether the job's last run ended in a wait that a signal or one of its children can end before the job is due.
    listening boolean,
    -- Whether that happened while the job was running, so that it must not begin such a wait.
    woken boolean,
    -- A job with `halt` that has failed keeps its place in its sequence.
    halt boolean,
    fair text collate "C",
    -- Set on the item that was queued early for a full batch, until it has collected the others.
    leads boolean,
    -- How many of the job's attempts were lost with their worker. It is reset with the attempts.
    losses integer not null default 0,
    -- The version of its task that a job began with. Null means 1, or that it has not begun.
    version integer,
    -- How many failed calls and lost workers cost a job no attempt. Null means none.
    spared integer,
    -- The key of a debounced job. Unlike `key`, it stays after the claim, so that a later call finds the job.
    debounce_key text,
    -- The claim during which writes to a running job are postponed. See `shields.sql`.
    shielded_claim integer
) with (
    fillfactor = 40,
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_cost_delay = 0
);

create index rota_jobs_ready on rota_jobs (queue, priority desc, due, id) where state = 'queued';

create index rota_jobs_scheduled on rota_jobs (due) where state = 'scheduled';

create unique index rota_jobs_key on rota_jobs (key, task) where key is not null;

-- A room is opened for each queue, so that what waits for a worker of one queue keeps nobody else waiting.
create index rota_jobs_held on rota_jobs (held_limit, held_key, queue, priority desc, due, id) where state = 'held';

create index rota_jobs_expiry on rota_jobs (expires_at) where expires_at is not null;

create index rota_jobs_sequence on rota_jobs (sequence, ticket) where sequence is not null;

create index rota_jobs_changed on rota_jobs (changed_by) where changed_by is not null;

-- The waiting jobs of each fairness key. They are also in the indexes of all queued and all held jobs. A query repeats
-- the odd condition, which rules those out: without statistics, the planner would sort a whole backlog instead.
create index rota_jobs_ready_fair on rota_jobs (queue, priority, fair, due, id)
where state || '' = 'queued' and fair is not null;

create index rota_jobs_held_fair on rota_jobs (held_limit, held_key, queue, priority, fair, due, id)
where state || '' = 'held' and fair is not null;

-- The waiting items of each group.
create index rota_jobs_items on rota_jobs (substr(context, 17, 32), due, id) where substr(context, 3, 11) = 'rota.batch"';

-- The jobs that a user of the HTTP API has enqueued under a restricted grant. Other jobs have no entry. The user follows
-- the members of the context that could have another of its name inside.
create index rota_jobs_owner
on rota_jobs ((left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)), id)
where strpos(context, '"rota.user"') > 0;

create index rota_jobs_debounce on rota_jobs (debounce_key, task) where debounce_key is not null;

-- The jobs that a health check examines. A plain job has no entry until it is requeued, and a claim writes none of these columns.
create index rota_jobs_begun on rota_jobs (id) where reason is not null or version > 1 or listening;

-- Counts scheduled jobs without reading their rows. The form of the condition keeps other queries from choosing it.
create index rota_jobs_scheduled_counts on rota_jobs (queue, task, due) where '' || state = 'scheduled';

-- A finished job.
create table rota_history (
    id uuid primary key,
    task text not null,
    queue text not null,
    state text not null check (state in ('succeeded', 'failed', 'cancelled')),
    priority integer not null,
    due bigint not null,
    created_at bigint not null,
    claim integer not null,
    excused integer not null,
    max_attempts integer not null,
    args text not null,
    key text,
    key_waiting boolean not null,
    worker text,
    claimed_at bigint,
    finished_at bigint not null,
    took bigint,
    result text,
    reason text,
    progress text,
    context text,
    sequence text,
    halt boolean,
    ticket bigint,
    fair text,
    version integer,
    -- The parent whose end cancelled a job.
    cancelled_by text,
    debounce_key text,
    -- The job that runs in place of a debounced job which was waiting to run again.
    superseded_by text,
    -- Set on a debounced job that did not succeed, once a later call has made its arguments stale.
    outdated boolean
);

-- A block-range index would be a little cheaper to write, but rows that fill the room of pruned ones widen its ranges until it
-- no longer tells old from new. The state comes first, so that states that are kept for ever are not waded through.
create index rota_history_finished on rota_history (state, finished_at);

create index rota_history_failed on rota_history (id) where state = 'failed';

create index rota_history_key on rota_history (key, id) where key is not null;

create index rota_history_cancelled on rota_history (id) where state = 'cancelled';

create index rota_history_halted on rota_history (sequence, ticket) where halt and state = 'failed';

create index rota_history_owner
on rota_history ((left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)), id)
where strpos(context, '"rota.user"') > 0;

create index rota_history_debounce on rota_history (debounce_key, task)
where debounce_key is not null and outdated is not true and state in ('failed', 'cancelled');

-- Finds the finished jobs of a debounce key.
create index rota_history_debounce_key on rota_history (debounce_key, id) where debounce_key is not null;

-- An attempt that did not succeed.
create table rota_attempts (
    job uuid not null,
    claim integer not null,
    attempt integer not null,
    worker text,
    ended_at bigint not null,
    outcome text not null,
    took bigint not null,
    error_type text,
    error_message text,
    error_trace text,
    -- Why an attempt ended: a `rota.model.Cause`.
    cause text,
    primary key (job, claim)
);

-- A few rows that are written often.
create table rota_workers (
    id text primary key,
    name text not null,
    host text not null,
    pid bigint not null,
    queues text,
    tasks text not null,
    concurrency integer not null,
    lease bigint not null,
    version text not null,
    started_at bigint not null,
    lease_until bigint not null,
    asleep boolean not null default false,
    -- Why the worker before this one ended, where it was no stop: a worker beside a program is started again when it falls.
    trouble text,
    -- The limits under which a worker's claims take places, as JSON: [task, name]. Others count what it runs under limits it has not.
    limits text,
    -- The schema version that the worker supports. Null for workers that predate this script.
    supports integer,
    -- The channel on which an idle worker alone can be notified. It is null for a worker that listens only to the shared channel.
    wake_channel text,
    -- Whether the worker records starts. Null for workers that predate this script.
    records_starts boolean,
    -- The queues that a worker of all queues leaves out, as a JSON array.
    excluded text,
    -- The longest time between an idle worker's polls. It is null for a worker that has to be told of every timer.
    poll bigint,
    -- False if the worker's app has turned off the notifications of enqueues.
    notify boolean,
    -- The versions above 1 of a worker's tasks, as a JSON object by name.
    task_versions text,
    -- The `rota.model.states.Fault` that a row reports about a running worker.
    fault text,
    -- The same for each of a worker's tasks that declares one, by name.
    retentions text,
    -- Whether the worker takes requests. Null if it is older.
    takes_requests boolean,
    -- The last request to the worker: 'quiet', 'resume' or 'stop'.
    request text,
    -- Whether the worker has stopped claiming on request.
    quiet boolean,
    -- The most slots that a worker gives to single queues, as a JSON object by queue.
    queue_slots text,
    -- The name of the supervisor that has started a worker.
    supervisor text
) with (
    fillfactor = 20,
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 200,
    autovacuum_vacuum_cost_delay = 0
);

-- Empty while all are awake, so that an insert sees at a glance that it need not ring.
create index rota_workers_asleep on rota_workers (id) where asleep;

-- An old snapshot keeps a version of a worker's row for each heartbeat. This finds the idle workers among the recent ones.
create index rota_workers_idle on rota_workers (lease_until) where asleep;

create table rota_tasks (
    name text primary key,
    queue text not null,
    priority integer not null,
    max_attempts integer not null,
    expires bigint,
    -- Whether the task runs at most once. A retry of a job that gathered it by name has no other way to know.
    at_most_once boolean not null default false,
    -- How long a task's finished jobs are kept, as a JSON object by state. Null if it declares no retention.
    retention text,
    -- The unique key, debounce and delay that a task declares, as a JSON object. Null if it declares none.
    call_defaults text
);

-- What a limit, or one key of it, has let through. `keep_until` is until when a start counts, `opens_at` when time alone makes
-- room, and `look_at` when a claim is to look at the jobs that the room holds: null where it holds none.
create table rota_rooms (
    name text not null,
    key text not null,
    started_at bigint,
    keep_until bigint,
    closed_until bigint,
    opens_at bigint,
    look_at bigint,
    -- By queue, the fairness key whose held job had the last turn, as a JSON object.
    turns text,
    -- The units of a rate limit that were in use after its last start. Null means one.
    used double precision,
    -- The cost of a held job that cheaper jobs must not overtake.
    wanted bigint,
    -- The last pause of a partition. A pause also sets `closed_until`, which is all that claims obey.
    paused_at bigint,
    paused_until bigint,
    paused_by text,
    primary key (name, key)
) with (
    fillfactor = 50,
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 2000,
    autovacuum_vacuum_cost_delay = 0
);

create index rota_rooms_look on rota_rooms (look_at) where look_at is not null;

create index rota_rooms_opens on rota_rooms (opens_at) where opens_at is not null;

create index rota_rooms_paused on rota_rooms (paused_until) where paused_until is not null;

-- The sizes that were set at run time.
create table rota_limits (
    name text primary key,
    size text not null,
    -- The own burst of an override. It applies while `size` is the size in `burst_for`, because 0.11 changes `size` alone.
    burst integer,
    burst_for text
);

-- The queues that someone paused; without `paused_until` until someone resumes them. A pause whose time is over counts for nothing.
create table rota_queues (
    name text primary key,
    paused_at bigint not null,
    paused_until bigint,
    paused_by text not null
);

-- The places that claims let jobs take in a room, together: `jobs` is the claim by the id of each, and `taken` how many there are.
-- One counts only while its job runs under that very claim.
create table rota_places (
    -- Logical replication does not copy a sequence, so after a switch it repeated the ids of existing rows. Nothing depends on the
    -- order of these ids, and 64 random bits need no state.
    id bigint primary key default pg_catalog.uuid_hash_extended(pg_catalog.gen_random_uuid(), 0),
    name text not null,
    key text not null,
    taken integer not null,
    jobs jsonb not null,
    -- Whether the places were given by such another: then the workers that run these jobs tell the room nothing when they end.
    adopted boolean not null default false,
    -- The rows of permits that are written under their partition's lock are numbered in ascending order. `oldest` is the lowest number
    -- that the partition had then, so the newest row shows where the deleted ones end. Other rows have neither.
    number bigint,
    oldest bigint
) with (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 2000,
    autovacuum_vacuum_cost_delay = 0
);

create index rota_places_room on rota_places (name, key);

-- The queries name this collation, so that a plan from an empty table cannot use the index that lacks the number.
create index rota_places_number on rota_places (name collate "C", key collate "C", number);

-- How far each schedule is. What its jobs are is in the code of the workers that fire it.
create table rota_schedules (
    task text not null,
    name text not null,
    cron text not null,
    zone text not null,
    worker text not null,
    settled_at bigint not null,
    next_at bigint not null,
    keep_until bigint not null,
    last_at bigint,
    missed bigint not null,
    -- The times and jobs of a declared schedule's last runs.
    runs text not null default '',
    primary key (task, name)
);

-- The history of outcomes, run times, wait times and queue depth. `position` is a time or an id, and `data` is JSON.
create table rota_metrics (
    series text not null,
    position bigint not null,
    data text not null,
    primary key (series, position)
);

-- Changes to the number of finished jobs, appended by triggers so that the sums are right whichever version writes. No row is
-- updated, so workers never wait for each other. `oldest` is the earliest due time of the jobs that were added.
create table rota_finished_counts (
    queue text not null,
    task text not null,
    state text not null,
    jobs bigint not null,
    oldest bigint
) with (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_cost_delay = 0
);

-- Without a replica identity, a database that publishes all its tables would refuse to delete from this one.
alter table rota_finished_counts replica identity full;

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
    -- The same for the links that have to be settled. The first default only fills the existing rows.
    changed_by bigint default pg_current_xact_id()::text::bigint,
    -- When a signal or message arrived. It rises within a job, even if the clock does not.
    arrival bigint,
    primary key (job, name, n)
) with (
    autovacuum_vacuum_scale_factor = 0.02,
    autovacuum_vacuum_threshold = 10000
);

create index rota_links_parent on rota_links (parent, job) where parent is not null;

create index rota_links_pending on rota_links (job) where stage in ('new', 'ended', 'abandoned');

create index rota_links_steps on rota_links (job, position) where position is not null;

-- The first condition keeps the queries that do not name the column from choosing this index.
create index rota_links_changed on rota_links (changed_by) where changed_by is not null and stage in ('new', 'ended', 'abandoned');

-- The jobs that a process waits for, and the number of its notification channel. A flag on the job would need the job's lock,
-- and a claim would skip the job meanwhile. A crash empties the table, and the processes fill it again.
create unlogged table rota_watches (
    job uuid not null,
    listener bigint not null,
    primary key (job, listener)
);

-- The schedules that are saved at run time. They have a table of their own, because older workers read and prune all rows of
-- the other. `data` is the whole schedule as JSON.
create table rota_stored_schedules (
    task text collate "C" not null,
    name text collate "C" not null,
    next_at bigint not null,
    revision text not null,
    data text not null,
    primary key (task, name)
);

create index rota_stored_schedules_due on rota_stored_schedules (next_at);

-- What one run of a job has logged. `data` is its lines as JSON.
create table rota_logs (
    job uuid not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);

-- The unique keys that outlast their jobs. `expires_at` is null for a key that lasts forever.
-- The key of an HTTP request has an empty `task`, the `digest` of the body, and a JSON array of the ids of its `jobs`.
create table rota_keys (
    task text collate "C" not null,
    key text collate "C" not null,
    job uuid not null,
    created_at bigint not null,
    expires_at bigint,
    digest text,
    jobs text,
    primary key (task, key)
);

create index rota_keys_expiry on rota_keys (expires_at) where expires_at is not null;

-- The sizes of single keys of limits. `key` is a partition's; see `rota.rules.keys.spellings`.
create table rota_key_sizes (
    name text collate "C" not null,
    key text collate "C" not null,
    size text not null,
    burst integer,
    burst_for text,
    primary key (name, key)
);

-- One row: how far pruning has come among jobs of different retentions, as a JSON object by rule.
create table rota_pruning (
    id integer primary key,
    positions text not null
);

-- A row to lock for each sequence in recent use. Row locks take no room in the server's lock table, unlike advisory locks.
-- A row has no state, so any unlocked one may be deleted.
create table rota_sequence_locks (
    name text collate "C" primary key
) with (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_cost_delay = 0
);

-- The sizes that callers' transactions have changed, until `promote` has rechecked their held jobs. `key` is empty for a whole
-- limit. The id is random, because logical replication copies no counter.
create table rota_resizes (
    id text collate "C" primary key default gen_random_uuid()::text,
    name text not null,
    key text not null
);

-- It runs as its owner, because a worker's role may have no rights on the new table. One statement in 500 also merges the rows,
-- except at isolation levels at which that could abort the caller's transaction.
-- It finds the tables in its trigger's schema, so that the schema can be renamed. Rota does not qualify names in upper case.
-- Last changed in migrations/0026_any_locale.sql.
create function rota_count_finished() returns trigger language plpgsql security definer
set search_path = pg_catalog, pg_temp as $count$ declare
    counts constant text := quote_ident(tg_table_schema) || '.ROTA_FINISHED_COUNTS';
    history constant text := quote_ident(tg_table_schema) || '.ROTA_HISTORY';
    emptied boolean;
    begin
    if tg_table_name <> 'rota_' || 'history' or not exists (
        select from pg_trigger as t
        where t.tgrelid = tg_relid and t.tgname = tg_name
          and (select pronamespace from pg_proc where oid = t.tgfoid) = (select relnamespace from pg_class where oid = tg_relid)
    ) then
        raise exception 'this function counts only the finished jobs in its own schema: drop the trigger';
    end if;
    if tg_op = 'TRUNCATE' then
        execute 'delete from ' || counts;
    end if;
    if tg_op in ('INSERT', 'UPDATE') then
        -- Every finished job takes this path, and only a static statement keeps its plan. The schema is searched for the table
        -- alone: these lines qualify every function and use no operator.
        perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
        insert into ROTA_FINISHED_COUNTS
        select queue, task, state, pg_catalog.count(*), pg_catalog.min(due) from added group by queue, task, state;
        perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
    end if;
    if tg_op in ('DELETE', 'UPDATE') then
        execute 'insert into ' || counts || ' select queue, task, state, -count(*), null from removed group by queue, task, state';
        -- Once the last job is gone the sums must be zero, even if this table was emptied first.
        execute 'select (select id from ' || history || ' order by id desc limit 1) is null' into emptied;
        if emptied then
            execute 'insert into ' || counts || ' select queue, task, state, -sum(jobs), null from ' || counts
                || ' where not exists (select from ' || history || ') group by queue, task, state having sum(jobs) <> 0';
        end if;
    end if;
    -- One statement in 500 also merges the rows, except at isolation levels at which that could abort the caller's transaction.
    if random() < 0.002 and current_setting('transaction_isolation') = 'read committed' then
        execute 'with merged as (delete from ' || counts || ' where ctid = any(array(select ctid from ' || counts
            || ' for update skip locked)) returning *) insert into ' || counts
            || ' select queue, task, state, sum(jobs), min(oldest) from merged group by queue, task, state having sum(jobs) <> 0';
    end if;
    return null;
end $count$;

revoke execute on function rota_count_finished() from public;

-- Those workers check the required version only when their process opens the store, and not when they restart inside it.
create function rota_check_worker() returns trigger language plpgsql set search_path = pg_catalog, pg_temp as $check$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if (select max(needs) from ROTA_MIGRATIONS) >= 14 then
        raise exception 'the store uses features of a newer Rota: install a newer Rota here';
    end if;
    return null;
end $check$;

-- However a job ends, its row is deleted. A job that is not in the history then was deleted, or is not kept.
-- It touches no other job's row, so a transaction that finishes a job delays neither its followers nor their other parents.
-- Last changed in migrations/0041_sequences_and_limits.sql.
create function rota_end_links() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $links$ declare
    ended record;
    inbox_lock constant text := chr(31) || 'posted' || chr(31) || '%' || chr(30);
    envelope constant text := '%' || chr(31) || 'envelope' || chr(31) || '0';
    begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    select state, reason, result, sequence into ended from ROTA_HISTORY where id = old.id;
    if old.key is not null or old.key_waiting then
        update ROTA_LINKS
        set stage = 'abandoned',
            outcome = coalesce(
                ended.state, case when old.worker is not null and not old.cancelling then 'succeeded' else 'cancelled' end
            )
        where job = old.id and name like envelope;
    end if;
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
        -- Each statement has its own snapshot, so a sender may have committed an envelope since the first.
        delete from ROTA_LINKS
        where job = old.id and stage <> 'abandoned' and name not like inbox_lock and not (stage = 'ended' and name like envelope);
        delete from ROTA_LINKS
        where ctid = any(array(select ctid from ROTA_LINKS where job = old.id and name like inbox_lock for update skip locked));
    elsif old.sequence is not null and ended.sequence is null then
        -- For workers of 0.11, which do not copy the column. Remove in the release after 0.12.
        update ROTA_HISTORY set sequence = old.sequence where id = old.id;
    end if;
    return null;
end $links$;

-- Without the table or the right to read it, the job still finishes, and the waiting process finds out by polling.
create function rota_notify_watchers() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $watch$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if has_table_privilege(to_regclass('ROTA_WATCHES'), 'select') then
        perform pg_notify('rota_watch_' || listener, job::text) from ROTA_WATCHES where job = any(array(select id from added));
    end if;
    return null;
end $watch$;

-- Enqueues a job in the caller's transaction, with the caller's privileges, and returns its id. Options that are null come from
-- the task's declaration. Rota does not qualify names in upper case: the search path below finds them.
-- Last changed in migrations/0041_sequences_and_limits.sql.
create function rota_enqueue(
    task text, args jsonb default '{}', queue text default null, priority integer default null, run_at timestamptz default null,
    delay interval default null, key text default null, max_attempts integer default null, key_until text default null
) returns uuid language plpgsql as $enqueue$ #variable_conflict use_column
    <<job>> declare
    created constant bigint := extract(epoch from statement_timestamp()) * 1000000;
    never constant bigint := 253370764800000000;
    lacks_grants constant text := ': to debounce, grant this role update on ROTA_JOBS, and select, insert, update on ROTA_LINKS';
    start timestamptz;
    defaults jsonb;
    declared record;
    option record;
    due bigint;
    tick bigint;
    id uuid;
    idle record;
    timer_in bigint;
    lasts boolean;
    key_for interval;
    debounces boolean;
    may_debounce boolean := false;
    max_delay bigint;
    payload text;
    holder record;
    predecessor uuid;
    may_miss_predecessor boolean := false;
    begin
    select * into declared from ROTA_TASKS where name = ROTA_ENQUEUE.task;
    queue := coalesce(queue, declared.queue, 'default');
    defaults := coalesce(declared.call_defaults, '{}');
    key := coalesce(key, defaults ->> 'key');
    if defaults ? 'computes_key' and key is null then
        raise invalid_parameter_value using message = 'this task computes its unique key in Python: pass it with key =>';
    end if;
    if defaults ? 'sequence' or defaults ? 'computes_sequence' then
        raise invalid_parameter_value using message = 'this task declares a sequence, which SQL cannot join: enqueue it from Python';
    end if;
    -- The sender's own key_until wins over the task's debounce.
    debounces := defaults ? 'replace' and coalesce(key_until, 'started') = 'started';
    if debounces then
        may_debounce := has_table_privilege('ROTA_JOBS', 'update') and has_table_privilege('ROTA_LINKS', 'select')
            and has_table_privilege('ROTA_LINKS', 'insert') and has_table_privilege('ROTA_LINKS', 'update');
    end if;
    key_until := coalesce(key_until, case
        when debounces or defaults ? 'key_waiting' then 'started'
        when (defaults ->> 'key_for')::bigint > 3e15 then 'forever'
        else defaults ->> 'key_for' || ' us'
    end, 'finished');
    lasts := key is not null and key_until not in ('finished', 'started');
    key_for := case when key_until not in ('finished', 'started', 'forever') then key_until end;
    start := coalesce(run_at, statement_timestamp() + coalesce(delay, (defaults ->> 'delay' || ' us')::interval, '0'));
    for option in select * from (values ('task', coalesce(task, '')), ('queue', queue), ('key', key)) as o (name, value) loop
        if length(option.value) not between 1 and 200 or option.value ~ '[\x01-\x1f\x7f-\x9f]' then
            raise invalid_parameter_value using
                message = 'the ' || option.name || ' of a job must have 1 to 200 characters and no control characters';
        end if;
    end loop;
    if jsonb_typeof(args) is distinct from 'object' and jsonb_typeof(args) is distinct from 'array' then
        raise invalid_parameter_value using
            message = 'the args of a job must be a JSON object of named arguments, or an array of positional ones';
    elsif max_attempts < 1 then
        raise invalid_parameter_value using message = 'the max_attempts of a job must be at least 1';
    elsif run_at is not null and delay is not null then
        raise invalid_parameter_value using message = 'run_at and delay are both given: pass one of them';
    elsif delay < interval '0' or start not between '0001-01-02Z' and '9998-01-01Z' then
        raise invalid_parameter_value using message = 'a job needs a delay that is not negative, or a run_at before the year 9998';
    elsif key_for < interval '0' then
        raise invalid_parameter_value using message = 'the key_until of a job must not be negative';
    end if;
    due := extract(epoch from start) * 1000000;
    -- The task's max_delay does not apply to a sender that asks for a later time.
    if debounces and due <= created + (defaults ->> 'max_delay')::bigint then
        max_delay := defaults ->> 'max_delay';
    end if;
    payload := case when jsonb_typeof(args) = 'array' then jsonb_build_object('*', args) else args end;
    priority := coalesce(priority, declared.priority, 0);
    max_attempts := coalesce(max_attempts, declared.max_attempts, 5);
    -- Workers that predate expiry would run the job too late.
    if declared.expires is not null and (select max(needs) from ROTA_MIGRATIONS) < 14 then
        if exists (select from ROTA_WORKERS where supports is null) then
            raise exception 'this task expires, and a worker is too old for that: install a newer Rota there';
        end if;
        update ROTA_MIGRATIONS set needs = 14 where version = (select max(version) from ROTA_MIGRATIONS);
    end if;
    loop
        -- A version 7 UUID, laid out like those that Python makes: 48 bits of milliseconds and 18 of their fraction.
        tick := extract(epoch from clock_timestamp()) * 1000000;
        tick := (tick / 1000 << 18) + (mod(tick, 1000) << 18) / 1000;
        id := overlay(lpad(to_hex(tick >> 6), 15, '0') placing '7' from 13 for 0) || to_hex(128 + (tick & 63))
            || left(md5(gen_random_uuid()::text), 14);
        if lasts then
            -- The key is reserved as an expired one, and gets its time once the job is added.
            insert into ROTA_KEYS (task, key, job, created_at, expires_at)
            values (ROTA_ENQUEUE.task, ROTA_ENQUEUE.key, job.id, 0, 0)
            on conflict do nothing;
            if not found then
                update ROTA_KEYS set job = job.id, created_at = 0, expires_at = 0
                where task = ROTA_ENQUEUE.task and key = ROTA_ENQUEUE.key and expires_at <= created;
            end if;
            if not found then
                select k.job into job.id from ROTA_KEYS as k
                where task = ROTA_ENQUEUE.task and key = ROTA_ENQUEUE.key and (expires_at is null or expires_at > created);
                continue when not found;
                return job.id;
            end if;
        end if;
        -- The same as `replace_steps` in a caller's transaction.
        if may_debounce then
            update ROTA_JOBS set key_waiting = true
            where key = ROTA_ENQUEUE.key and task = ROTA_ENQUEUE.task
            returning id, worker is not null or (claim > 0 and waits is not null) as has_begun,
                      created_at + job.max_delay as max_due, coalesce(not_before, due) as due
            into holder;
            if holder.has_begun then
                update ROTA_JOBS set key = null where id = holder.id;
            elsif found then
                id := holder.id;
                due := least(due, holder.max_due);
                if due <= created then
                    due := least(due, holder.due);
                end if;
                update ROTA_JOBS
                set queue = ROTA_ENQUEUE.queue, args = payload, priority = ROTA_ENQUEUE.priority,
                    max_attempts = ROTA_ENQUEUE.max_attempts, context = null, fair = null,
                    due = case when waits > 0 then due else job.due end, not_before = case when waits > 0 then job.due end,
                    state = case when job.due > created or waits > 0 then 'scheduled' else 'queued' end,
                    expires_at = greatest(job.due, created) + declared.expires, max_due = holder.max_due,
                    replaced = coalesce(replaced, 0) + 1, excused = claim, looks = 0, losses = 0, spared = null, reason = null,
                    version = null, held_limit = null, held_key = null, leads = null, debounce_key = key
                where id = job.id;
                exit;
            end if;
        end if;
        insert into ROTA_JOBS (
            id, task, queue, args, priority, due, state, max_attempts, key, created_at, expires_at, key_waiting, replaced,
            max_due, debounce_key
        )
        values (
            job.id, ROTA_ENQUEUE.task, ROTA_ENQUEUE.queue, payload, ROTA_ENQUEUE.priority, job.due,
            case when job.due > created then 'scheduled' else 'queued' end, ROTA_ENQUEUE.max_attempts, ROTA_ENQUEUE.key, created,
            job.due + declared.expires, key_until = 'started', case when debounces then 0 end, created + job.max_delay,
            case when debounces then ROTA_ENQUEUE.key end
        )
        on conflict do nothing;
        if found then
            if debounces then
                select id into predecessor from ROTA_JOBS
                where debounce_key = ROTA_ENQUEUE.key and task = ROTA_ENQUEUE.task and key is null
                order by created_at desc, id desc
                limit 1;
                may_miss_predecessor := current_setting('transaction_isolation') in ('repeatable read', 'serializable');
            end if;
            exit;
        end if;
        continue when may_debounce;
        select id into job.id from ROTA_JOBS where key = ROTA_ENQUEUE.key and task = ROTA_ENQUEUE.task;
        if found then
            if debounces then
                raise warning using message = 'job ' || job.id || ' keeps its older arguments' || lacks_grants;
            end if;
            return job.id;
        end if;
    end loop;
    -- The same as `follow_predecessor_steps` in a caller's transaction.
    if may_debounce and (predecessor is not null or may_miss_predecessor) then
        if predecessor is not null then
            insert into ROTA_LINKS (job, name, n, parent, is_strict, output, stage)
            values (job.id, '', 0, predecessor, false, false, 'new');
        else
            insert into ROTA_LINKS (job, name, n, parent, is_strict, output, stage, outcome)
            values (job.id, '', 0, '00000000-0000-0000-0000-000000000000', false, false, 'ended', 'succeeded');
        end if;
        update ROTA_JOBS set waits = 1, state = 'scheduled', not_before = due, due = never where id = job.id;
    elsif predecessor is not null then
        raise warning using message = 'job ' || job.id || ' may run before the older job ' || predecessor || lacks_grants;
    end if;
    if lasts then
        update ROTA_KEYS
        set created_at = created,
            expires_at = created + case when key_for is not null then extract(epoch from least(key_for, '100 years')) * 1000000 end
        where task = ROTA_ENQUEUE.task and key = ROTA_ENQUEUE.key;
    end if;
    timer_in := least(case when job.due > created then job.due end, job.due + declared.expires) - created;
    select max(wake_channel) as any_channel, bool_or(poll is null) as mixed, max(poll) as poll,
           array_agg(wake_channel) as newest, array_agg(wake_channel) filter (where serves) as serving
    into idle
    from (
        select wake_channel, poll,
               coalesce(queues::jsonb ? ROTA_ENQUEUE.queue, not (excluded::jsonb ? ROTA_ENQUEUE.queue), true) as serves
        -- That index skips the versions of the workers' rows that an old snapshot keeps.
        from (select * from ROTA_WORKERS where asleep and lease_until > created order by lease_until offset 0) as leased
        where wake_channel is not null and notify is not false
        order by wake_channel collate "C" desc
    ) as ordered;
    -- A worker's own channel starts with the name of the one that all workers listen to.
    if idle.any_channel is null then
        perform pg_notify(left(wake_channel, 13), '')
        from ROTA_WORKERS
        where asleep and wake_channel is not null and notify is not false
          and not exists (select from ROTA_WORKERS where asleep and lease_until > created and notify is false)
        limit 1;
    elsif idle.mixed then
        perform pg_notify(left(idle.any_channel, 13), '');
    else
        if job.due <= created and idle.serving is not null then
            perform pg_notify(idle.serving[1 + floor(random() * cardinality(idle.serving))::integer], '');
            perform pg_notify(channel || '_standby', '') from unnest(idle.serving[1:3]) as channel where idle.serving[2] is not null;
        end if;
        perform pg_notify(channel, '') from unnest(idle.newest[1:3]) as channel where timer_in <= 2 * idle.poll;
    end if;
    return job.id;
end $enqueue$;

select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false);

do $search_path$ declare
    schema constant text := (select relnamespace::regnamespace from pg_class where oid = current_setting('rota.jobs_table')::regclass);
    begin
    execute 'alter function ' || schema || '.ROTA_ENQUEUE set search_path = pg_catalog, ' || schema || ', pg_temp'
        || ' set enable_seqscan = off set enable_bitmapscan = off set jit = off'
        || ' set standard_conforming_strings = on set timezone = ''UTC''';
end $search_path$;

-- A trigger also covers the writes of older processes.
create function rota_mark_changed() returns trigger language plpgsql as $mark$ begin
    new.changed_by := pg_catalog.pg_current_xact_id()::text::bigint;
    return new;
end $mark$;

create function rota_track_debounced() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set jit = off as $debounced$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if tg_op = 'UPDATE' then
        -- A new link makes `promote` supersede the job.
        update ROTA_LINKS set stage = 'new' where parent = new.id and n = 0 and stage = 'open';
        return null;
    elsif tg_argv[0] = 'retried' then
        -- For a retry by a process that does not know the column.
        update ROTA_JOBS set debounce_key = old.debounce_key where id = old.id and debounce_key is null;
        return null;
    end if;
    -- For workers that do not know the column.
    update ROTA_HISTORY set debounce_key = old.debounce_key where id = old.id and debounce_key is null;
    update ROTA_HISTORY
    set outdated = true
    where debounce_key = old.debounce_key and task = old.task and outdated is not true and state in ('failed', 'cancelled')
      and (created_at, id) < (old.created_at, old.id);
    return null;
end $debounced$;

-- Remove in the release after 0.12, with its trigger and the fragment `lock_sequences_for_0_11`.
-- A process of 0.11 takes only advisory locks, so it does not wait for a transaction with too many sequences for those. This
-- takes the row's lock for it, and refuses a ticket that is out of date by then. On its own connections, 0.11 then tries again.
create function rota_check_ticket() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $ticket$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    insert into ROTA_SEQUENCE_LOCKS values (new.sequence) on conflict (name) do update set name = excluded.name where false;
    if exists (
        select from ROTA_JOBS
        where sequence = new.sequence and ticket >= new.ticket and changed_by is distinct from pg_current_xact_id()::text::bigint
        union all
        select from ROTA_HISTORY where sequence = new.sequence and ticket >= new.ticket and halt and state = 'failed'
    ) then
        raise serialization_failure using message = 'a newer Rota has just enqueued into the same sequence: try again';
    end if;
    return new;
end $ticket$;

create trigger rota_count_insert after insert on rota_history referencing new table as added
for each statement execute function rota_count_finished();

create trigger rota_count_delete after delete on rota_history referencing old table as removed
for each statement execute function rota_count_finished();

-- Rota never updates or truncates finished jobs, but an operator may.
create trigger rota_count_update after update on rota_history referencing old table as removed new table as added
for each statement execute function rota_count_finished();

create trigger rota_count_truncate after truncate on rota_history for each statement execute function rota_count_finished();

create trigger rota_refuse_outdated after insert on rota_workers
for each row when (new.supports is null) execute function rota_check_worker();

create trigger rota_job_ended after delete on rota_jobs
for each row when (old.awaited or old.waits is not null) execute function rota_end_links();

create trigger rota_job_finished after insert on rota_history referencing new table as added
for each statement execute function rota_notify_watchers();

create trigger rota_job_changed before update of state, queue, priority, due, expires_at on rota_jobs
for each row when (new.worker is null) execute function rota_mark_changed();

create trigger rota_link_changed before update of stage on rota_links
for each row when (new.stage in ('new', 'ended', 'abandoned')) execute function rota_mark_changed();

create trigger rota_debounced_ended after delete on rota_jobs
for each row when (old.debounce_key is not null) execute function rota_track_debounced();

create trigger rota_debounced_retried after delete on rota_history
for each row when (old.debounce_key is not null) execute function rota_track_debounced('retried');

-- Every query that requeues a running job sets `excused`.
create trigger rota_debounced_requeued after update of excused on rota_jobs
for each row when (new.debounce_key is not null and new.awaited and new.worker is null)
execute function rota_track_debounced();

create trigger rota_ticket_taken before update of ticket on rota_jobs
for each row when (coalesce(current_setting('rota.sequences_locked', true), '') = '') execute function rota_check_ticket();
