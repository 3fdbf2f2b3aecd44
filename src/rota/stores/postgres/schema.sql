-- Rota's tables on Postgres, as the scripts in `migrations/` leave them. Rota never runs this file: to create a store, run
-- `rota migrate`. Edit it with each new script. A test checks that both give the same schema.
--
-- A time is in microseconds since 1970 (UTC), and a duration is in microseconds.
--
-- Some tables have an older name for their subject: `rota_history` has the finished jobs, `rota_rooms` the partitions of limits,
-- and `rota_places` their permits.

-- The migrations that have run.
create table rota_migrations (
    version integer primary key,
    name text not null,
    applied_at bigint not null,
    -- The lowest schema version that a process must support. The highest value in the table applies.
    needs integer not null default 2
);

-- The unfinished jobs. A job is running if it has a `worker`; a claim does not change its `state`. When a job finishes, its row
-- moves to `rota_history`.
--
-- A claim changes no indexed column, so it is a heap-only (HOT) update. Do not index `worker`. The low fill factor leaves space
-- for the claimed row, which is up to half as long again. Most rows live for seconds, so a fixed number of dead rows triggers
-- autovacuum, and it runs without a cost delay.
create table rota_jobs (
    id uuid primary key,
    task text not null,
    queue text not null,
    -- The arguments, as a JSON object by name. Unnamed arguments are an array under `*`.
    args text not null,
    priority integer not null,
    -- The earliest time at which the job may start. It is in the year 9999 while the job waits for other jobs or for a signal
    -- without a timeout.
    due bigint not null,
    -- `scheduled` until the job is due, then `queued`. `held` while a limit keeps it from starting.
    state text not null check (state in ('scheduled', 'queued', 'held')),
    max_attempts integer not null,
    -- The unique key. It is unique within a task.
    key text,
    -- Whether the first claim releases the unique key. Otherwise the end of the job does.
    key_waiting boolean not null default false,
    created_at bigint not null,
    -- The number of claims so far. A worker's writes name its claim, so that those of a stale worker are refused.
    claim integer not null default 0,
    -- The number of claims that are not attempts: releases, snoozes, and all before a manual retry. The job has used `claim -
    -- excused` attempts.
    excused integer not null default 0,
    -- How many times in a row a worker has released the job because it did not know the task or its version.
    looks integer not null default 0,
    -- The `id` in `rota_workers` of the worker that has claimed the job.
    worker text,
    claimed_at bigint,
    -- Whether a cancellation was requested while the job is running.
    cancelling boolean not null default false,
    -- Why the last attempt failed, or why the job was released.
    reason text,
    -- The progress that the job has reported, as JSON.
    progress text,
    -- The limit and partition key that hold the job. A queued job keeps them from its last hold until it is claimed.
    held_limit text,
    held_key text,
    -- The context variables that were captured by the enqueue, and Rota's own under `rota.*`, as a JSON object.
    context text,
    -- When the job is cancelled unless it has started.
    expires_at bigint,
    -- For a debounced job: how many later calls have replaced its arguments.
    replaced integer,
    -- For a debounced job: the latest time to which further calls can postpone it.
    max_due bigint,
    -- Whether other jobs have links to this one, which must receive its outcome.
    awaited boolean,
    -- For a job with links or a sequence: the number of its links that have yet to reach the stage `counted`.
    waits integer,
    -- For a job that waits for other jobs: its own due time, which applies once they have finished.
    not_before bigint,
    -- The unfinished jobs of a sequence run one at a time, in the order of their tickets.
    sequence text,
    ticket bigint,
    -- The last claim under which the task function is known to have started. Workers record this only for last attempts and for
    -- jobs that run at most once.
    started integer,
    -- Set when a job that runs at most once starts. Cleared if the job asks to run again.
    at_most_once boolean,
    -- The transaction that inserted the job or last moved it among the waiting jobs. With it, a worker finds the jobs that are
    -- new since a snapshot, however late they were committed. A claim does not change it. The type is not xid8, because tools
    -- that reflect a schema warn about that.
    changed_by bigint default pg_current_xact_id()::text::bigint,
    -- Whether the job is suspended in a wait that a signal or one of its children can end before `due`.
    listening boolean,
    -- Whether such a signal or child arrived while the job was running. The job is then not suspended.
    woken boolean,
    -- Whether the later jobs of its sequence keep waiting if this job fails.
    halt boolean,
    -- The fairness key. Within a queue and a priority, the keys take turns.
    fair text collate "C",
    -- Set on the item of a batch task that was queued early because its batch is full, until it has collected the other items.
    leads boolean,
    -- How many attempts were lost with their worker. It is reset with the attempts.
    losses integer not null default 0,
    -- The version of its task that the job began with. Null means 1, or that the job has not begun.
    version integer,
    -- How many failed batch calls and lost workers cost the job no attempt, because another job may have been at fault. Null
    -- means none.
    spared integer,
    -- The key of a debounced job. Unlike `key`, it stays after the claim, so that a later call finds the job.
    debounce_key text,
    -- The claim during which other processes postpone their writes to this row, because the job has a transaction at
    -- `repeatable read` or above. See `queries/shields.sql`.
    shielded_claim integer
) with (
    fillfactor = 40,
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_cost_delay = 0
);

-- The order in which workers claim jobs.
create index rota_jobs_ready on rota_jobs (queue, priority desc, due, id) where state = 'queued';

create index rota_jobs_scheduled on rota_jobs (due) where state = 'scheduled';

create unique index rota_jobs_key on rota_jobs (key, task) where key is not null;

-- The held jobs of each partition. They are released per queue, so that a queue without a free worker delays no other.
create index rota_jobs_held on rota_jobs (held_limit, held_key, queue, priority desc, due, id) where state = 'held';

create index rota_jobs_expiry on rota_jobs (expires_at) where expires_at is not null;

create index rota_jobs_sequence on rota_jobs (sequence, ticket) where sequence is not null;

create index rota_jobs_changed on rota_jobs (changed_by) where changed_by is not null;

-- The queued and the held jobs of each fairness key. A query selects these two indexes by repeating `state || ''`, which the
-- indexes of all queued and all held jobs do not match. Without statistics, the planner would use those and sort a whole
-- backlog.
create index rota_jobs_ready_fair on rota_jobs (queue, priority, fair, due, id)
where state || '' = 'queued' and fair is not null;

create index rota_jobs_held_fair on rota_jobs (held_limit, held_key, queue, priority, fair, due, id)
where state || '' = 'held' and fair is not null;

-- The items of batch tasks, by the group that is recorded at the start of `context`.
create index rota_jobs_items on rota_jobs (substr(context, 17, 32), due, id) where substr(context, 3, 11) = 'rota.batch"';

-- The jobs that a user of the HTTP API has enqueued under a restricted grant, by user. The pattern takes the last `rota.user`,
-- because an earlier member of `context` may contain that text.
create index rota_jobs_owner
on rota_jobs ((left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)), id)
where strpos(context, '"rota.user"') > 0;

create index rota_jobs_debounce on rota_jobs (debounce_key, task) where debounce_key is not null;

-- The jobs that a health check examines. A plain job has no entry until it is requeued, and a claim writes none of these
-- columns.
create index rota_jobs_begun on rota_jobs (id) where reason is not null or version > 1 or listening;

-- Counts scheduled jobs without reading their rows. Only a query that repeats `'' || state` can use it.
create index rota_jobs_scheduled_counts on rota_jobs (queue, task, due) where '' || state = 'scheduled';

-- The finished jobs, until retention prunes them. A column without a comment is as in `rota_jobs`.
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
    -- The duration of the last attempt.
    took bigint,
    -- The return value, as JSON.
    result text,
    -- Why the job failed or was cancelled. For a job that succeeded: why its result was dropped.
    reason text,
    progress text,
    context text,
    sequence text,
    halt boolean,
    ticket bigint,
    fair text,
    version integer,
    -- The id of the parent whose end cancelled the job.
    cancelled_by text,
    debounce_key text,
    -- For a debounced job that was cancelled while it waited to run again: the id of the later job that runs instead.
    superseded_by text,
    -- Set on a debounced job that did not succeed, once a later call has newer arguments. It cannot be retried then.
    outdated boolean
);

-- For pruning. The state comes first, so that pruning skips the states that are kept forever. A BRIN index would be cheaper to
-- write, but new rows reuse the space of pruned ones, which makes its ranges useless.
create index rota_history_finished on rota_history (state, finished_at);

create index rota_history_failed on rota_history (id) where state = 'failed';

create index rota_history_key on rota_history (key, id) where key is not null;

create index rota_history_cancelled on rota_history (id) where state = 'cancelled';

-- The failed jobs that halt their sequences.
create index rota_history_halted on rota_history (sequence, ticket) where halt and state = 'failed';

create index rota_history_owner
on rota_history ((left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)), id)
where strpos(context, '"rota.user"') > 0;

-- The debounced jobs that a later call has yet to mark as `outdated`.
create index rota_history_debounce on rota_history (debounce_key, task)
where debounce_key is not null and outdated is not true and state in ('failed', 'cancelled');

-- For a search by key.
create index rota_history_debounce_key on rota_history (debounce_key, id) where debounce_key is not null;

-- The attempts that did not succeed. They are deleted with their job.
create table rota_attempts (
    job uuid not null,
    claim integer not null,
    attempt integer not null,
    worker text,
    ended_at bigint not null,
    -- `failed`, `again`, `snoozed`, `released`, `cancelled` or `lost`.
    outcome text not null,
    took bigint not null,
    error_type text,
    error_message text,
    error_trace text,
    -- Why the attempt ended, as a `rota.model.Cause`, if one applies.
    cause text,
    primary key (job, claim)
);

-- The registered workers. One lease covers all jobs that a worker has claimed. The table has few rows, and each heartbeat
-- updates one.
create table rota_workers (
    id text primary key,
    name text not null,
    host text not null,
    pid bigint not null,
    -- The queues that the worker serves, as a JSON array. Null means all. It is empty during a graceful shutdown.
    queues text,
    -- The names of its tasks, as a JSON array.
    tasks text not null,
    -- Its number of slots. It is 0 in a row that only reports a crash or a fault.
    concurrency integer not null,
    -- The time by which a heartbeat extends `lease_until`.
    lease bigint not null,
    -- Its release of Rota.
    version text not null,
    started_at bigint not null,
    -- After this time, other workers requeue its jobs.
    lease_until bigint not null,
    -- Whether the worker is idle, and must be notified of a new job.
    asleep boolean not null default false,
    -- The error that crashed this worker, or the embedded worker that it replaces. With `fault`, the error of that fault.
    trouble text,
    -- The limits that the worker enforces, as a JSON array of [task, limit]. For a limit that it lacks, other workers store the
    -- permits of its jobs.
    limits text,
    -- The schema version that the worker supports. Null for a worker that predates version 14.
    supports integer,
    -- The channel that notifies only this worker. Null if it listens only to the shared channel.
    wake_channel text,
    -- Whether the worker writes `rota_jobs.started`.
    records_starts boolean,
    -- The queues that a worker of all queues leaves out, as a JSON array.
    excluded text,
    -- The longest time between its polls while it is idle. Null if it must be notified of every scheduled job.
    poll bigint,
    -- False if its app has turned off the notifications of enqueues.
    notify boolean,
    -- The versions above 1 of its tasks, as a JSON object by task.
    task_versions text,
    -- The `rota.model.states.Fault` that this row reports about the running worker of the same name.
    fault text,
    -- The retentions that its tasks declare, as a JSON object by task. Its app's retention has the empty key.
    retentions text,
    -- Whether the worker reads `request`.
    takes_requests boolean,
    -- The last request to the worker: `quiet`, `resume` or `stop`.
    request text,
    -- Whether the worker has stopped claiming on request.
    quiet boolean,
    -- The most slots that it gives to single queues, as a JSON object by queue.
    queue_slots text,
    -- The name of the supervisor that started it.
    supervisor text
) with (
    fillfactor = 20,
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 200,
    autovacuum_vacuum_cost_delay = 0
);

-- It is empty while all workers are busy, so an enqueue finds out cheaply that it need not notify any.
create index rota_workers_asleep on rota_workers (id) where asleep;

-- Finds the idle workers by their lease. It skips the dead row versions, one per heartbeat, that an old snapshot keeps.
create index rota_workers_idle on rota_workers (lease_until) where asleep;

-- The defaults that tasks declare, so that a process without their code can enqueue with them.
create table rota_tasks (
    name text primary key,
    queue text not null,
    priority integer not null,
    max_attempts integer not null,
    -- How long after it is due a job is cancelled unless it has started.
    expires bigint,
    -- Whether the task runs at most once. The retry of a job that gathered the task by name reads this.
    at_most_once boolean not null default false,
    -- How long its finished jobs are kept, as a JSON object by state. Null if it declares no retention.
    retention text,
    -- Its unique key, debounce, delay and sequence, as a JSON object. Null if it declares none.
    call_defaults text
);

-- The partitions of limits. A partition is the share of the limit `name` that belongs to one `key`, which is empty for a limit
-- without a key.
create table rota_rooms (
    name text not null,
    key text not null,
    -- For a rate limit: when the last job started.
    started_at bigint,
    -- When `started_at` no longer matters, so that the row can be pruned.
    keep_until bigint,
    -- The end of a cooldown or a pause. No job starts before it.
    closed_until bigint,
    -- When the next held job can start. Null if a running job must end first.
    opens_at bigint,
    -- When a claim next rechecks the partition's held jobs. Null if it holds none.
    look_at bigint,
    -- The fairness key whose held job had the last turn, as a JSON object by queue.
    turns text,
    -- The units of a rate limit that were in use after the last start. Null means one.
    used double precision,
    -- The cost of a held job that cheaper jobs must not overtake.
    wanted bigint,
    -- The partition's last pause, for display. Claims obey `closed_until`, which a pause sets too.
    paused_at bigint,
    paused_until bigint,
    paused_by text,
    -- The microseconds in which a rate with a burst or costs replenished one unit, at its last start.
    unit_span double precision,
    -- A copy of `started_at`, which only the workers of 0.13 read.
    unit_span_for bigint,
    primary key (name, key)
) with (
    fillfactor = 50,
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 2000,
    autovacuum_vacuum_cost_delay = 0
);

create index rota_rooms_look on rota_rooms (look_at) where look_at is not null;

create index rota_rooms_opens on rota_rooms (opens_at) where opens_at is not null;

create index rota_rooms_closed on rota_rooms (name, closed_until) where closed_until is not null;

create index rota_rooms_paused on rota_rooms (paused_until) where paused_until is not null;

-- The overrides of limits: sizes that were set at run time.
create table rota_limits (
    name text primary key,
    -- A number of jobs or a rate, in the notation of `rota.rules.limits.sizes`.
    size text not null,
    -- The burst of a rate.
    burst integer,
    -- A copy of `size`, which only the workers of 0.13 read.
    burst_for text
);

-- The paused queues. A row has no effect after `paused_until`. If that is null, the pause lasts until a resume.
create table rota_queues (
    name text primary key,
    paused_at bigint not null,
    paused_until bigint,
    paused_by text not null
);

-- The permits of concurrency limits. A row has the permits that one claim took in the partition `name`, `key`. A permit counts
-- only while its job runs under the same claim.
create table rota_places (
    -- Random, because logical replication does not copy a sequence. Nothing depends on the order of these ids.
    id bigint primary key default pg_catalog.uuid_hash_extended(pg_catalog.gen_random_uuid(), 0),
    name text not null,
    key text not null,
    -- The number of members of `jobs`.
    taken integer not null,
    -- The jobs' claim numbers, as a JSON object by job id.
    jobs jsonb not null,
    -- Whether the jobs run on a worker that lacks the limit, and another worker stored their permits. The partition is then
    -- rechecked on a timer, because that worker does not report the jobs' ends to it.
    adopted boolean not null default false,
    -- The rows that are written under their partition's lock are numbered in ascending order. `oldest` is the partition's
    -- lowest number at that time, so a query can skip the deleted rows before it. Other rows have neither.
    number bigint,
    oldest bigint
) with (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 2000,
    autovacuum_vacuum_cost_delay = 0
);

create index rota_places_room on rota_places (name, key);

-- The queries name this collation, so that a plan made on an empty table cannot use `rota_places_room`.
create index rota_places_number on rota_places (name collate "C", key collate "C", number);

-- The progress of the schedules that are declared in code. Their jobs are defined by the workers' code.
create table rota_schedules (
    task text not null,
    name text not null,
    -- The active cron expression or interval.
    cron text not null,
    zone text not null,
    -- The worker that activated this expression and time zone.
    worker text not null,
    -- Every scheduled run up to this time was enqueued or missed.
    settled_at bigint not null,
    -- The first scheduled run after `settled_at`. It is in the year 9999 while the schedule is paused.
    next_at bigint not null,
    -- When the row is pruned, unless a worker advances it.
    keep_until bigint not null,
    -- The last scheduled run that was enqueued.
    last_at bigint,
    -- The number of scheduled runs that were missed because no worker was running.
    missed bigint not null,
    -- The times and job ids of the last runs.
    runs text not null default '',
    primary key (task, name)
);

-- Series of small records: the charts' history of outcomes, run times, wait times and queue depth, the audit log, and others.
-- `position` is a time or an id, and `data` is JSON.
create table rota_metrics (
    series text not null,
    position bigint not null,
    data text not null,
    primary key (series, position)
);

-- Changes to the number of finished jobs; sum `jobs` to get the count. Triggers append them, so the sums are right whichever
-- release writes the jobs. No row is updated, so workers never wait for each other.
create table rota_finished_counts (
    queue text not null,
    task text not null,
    state text not null,
    jobs bigint not null,
    -- The earliest due time of the jobs that were added.
    oldest bigint
) with (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_cost_delay = 0
);

-- Without a replica identity, a database that publishes all its tables would refuse to delete from this one.
alter table rota_finished_counts replica identity full;

-- The dependencies, saved steps, signals, messages and stream items of jobs. `../sql/dependencies/queries.sql` explains how
-- `name` and `n` show the kind of a row.
create table rota_links (
    job uuid not null,
    name text collate "C" not null,
    n integer not null,
    -- The job that `job` waits for: a parent, its predecessor in a sequence, or a child that one of its steps enqueued.
    parent uuid,
    -- Whether `job` is cancelled unless `parent` succeeds.
    is_strict boolean not null,
    -- Whether `result` gets a copy of the parent's result.
    output boolean not null,
    -- The stages of a dependency:
    --   new        the parent is not marked as `awaited` yet
    --   open       the parent is unfinished, and a trigger will copy its outcome here
    --   ended      the parent has finished
    --   counted    the link has been subtracted from the job's `waits`
    --   abandoned  the job has ended, and its child must be cancelled or its unread message passed on
    stage text not null,
    -- The parent's final state. It is null in an ended link if the parent was deleted.
    outcome text,
    -- For a saved step: its order among the job's steps.
    position bigint,
    -- Why the parent did not succeed.
    reason text,
    -- The parent's result, or the value of a step, signal, message or stream item, as JSON.
    result text,
    -- The transaction that last gave the link a stage that workers must settle. Compare `rota_jobs.changed_by`.
    changed_by bigint default pg_current_xact_id()::text::bigint,
    -- When a signal or message arrived. It rises within a job, even if the clock does not.
    arrival bigint,
    -- For a saved step: when its function was called or its wait began, and how long the function ran. Without the prefix, they
    -- would hide a job's columns in the queries that read both tables.
    step_started_at bigint,
    step_took bigint,
    primary key (job, name, n)
) with (
    autovacuum_vacuum_scale_factor = 0.02,
    autovacuum_vacuum_threshold = 10000
);

create index rota_links_parent on rota_links (parent, job) where parent is not null;

-- The links that workers have yet to settle.
create index rota_links_pending on rota_links (job) where stage in ('new', 'ended', 'abandoned');

create index rota_links_steps on rota_links (job, position) where position is not null;

-- The first condition keeps the queries that do not name `changed_by` from using this index.
create index rota_links_changed on rota_links (changed_by) where changed_by is not null and stage in ('new', 'ended', 'abandoned');

-- The jobs whose end a process waits for, with the number of that process's notification channel. A flag in `rota_jobs` would
-- lock the job, and a claim would skip it meanwhile. A crash empties this table, and the processes fill it again.
create unlogged table rota_watches (
    job uuid not null,
    listener bigint not null,
    primary key (job, listener)
);

-- The schedules that are saved at run time.
create table rota_stored_schedules (
    task text collate "C" not null,
    name text collate "C" not null,
    next_at bigint not null,
    -- It changes with every write, for compare-and-swap.
    revision text not null,
    -- The whole schedule with its job, as JSON.
    data text not null,
    primary key (task, name)
);

create index rota_stored_schedules_due on rota_stored_schedules (next_at);

-- The log lines of each run of a job, as JSON in `data`.
create table rota_logs (
    job uuid not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);

-- The lasting keys: unique keys that outlast their jobs. The idempotency key of an HTTP request has an empty `task`.
create table rota_keys (
    task text collate "C" not null,
    key text collate "C" not null,
    job uuid not null,
    created_at bigint not null,
    -- Null for a key that lasts forever.
    expires_at bigint,
    -- For an HTTP request: the digest of its body, and the ids of its jobs as a JSON array.
    digest text,
    jobs text,
    primary key (task, key)
);

create index rota_keys_expiry on rota_keys (expires_at) where expires_at is not null;

-- The overrides for single keys of limits. The other columns are as in `rota_limits`.
create table rota_key_sizes (
    name text collate "C" not null,
    -- A partition's key. The keys `7` and `"7"` share a row; see `rota.rules.limits.key_text.sized_key`.
    key text collate "C" not null,
    size text not null,
    burst integer,
    -- A copy of `size`, which only the workers of 0.13 read.
    burst_for text,
    primary key (name, key)
);

-- One row: how far pruning has advanced under each retention rule, as a JSON object.
create table rota_pruning (
    id integer primary key,
    positions text not null
);

-- A row to lock for each sequence in recent use. Unlike advisory locks, row locks do not fill the server's lock table. A row
-- has no state, so any unlocked one may be deleted.
create table rota_sequence_locks (
    name text collate "C" primary key
) with (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_cost_delay = 0
);

-- The overrides that were changed in a caller's transaction, until a worker has rechecked their held jobs. `key` is empty for a
-- whole limit. A `name` that is an item's context notes a group whose items a worker is to count.
create table rota_resizes (
    -- Random, because logical replication does not copy a sequence.
    id text collate "C" primary key default gen_random_uuid()::text,
    name text not null,
    key text not null
);

-- Keeps `rota_finished_counts`. It runs as its owner, so that a worker's role needs no rights on that table.
--
-- The functions write table names in upper case, which Rota does not qualify with its schema. A trigger function finds them in
-- the schema of its trigger, so that the schema can be renamed.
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

-- Copies the outcome of a job that has ended into the links of its followers, and abandons or deletes its own links. If the job
-- is not in `rota_history`, it was deleted or is not kept. The function writes no other job's row, so a transaction that
-- finishes a job delays neither its followers nor their other parents.
create function rota_end_links() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $links$ declare
    ended record;
    inbox_lock constant text := chr(31) || 'posted' || chr(31) || '%' || chr(30);
    envelope constant text := '%' || chr(31) || 'envelope' || chr(31) || '0';
    begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    select state, reason, result into ended from ROTA_HISTORY where id = old.id;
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
    end if;
    return null;
end $links$;

-- Notifies the processes in `rota_watches`. If a role may not read that table, the job still finishes, and the waiting process
-- finds out by polling.
create function rota_notify_watchers() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $watch$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if has_table_privilege(to_regclass('ROTA_WATCHES'), 'select') then
        perform pg_notify('rota_watch_' || listener, job::text) from ROTA_WATCHES where job = any(array(select id from added));
    end if;
    return null;
end $watch$;

-- Enqueues a job in the caller's transaction, with the caller's privileges, and returns its id. An option that is null comes
-- from the task's declaration. The function finds its tables through the search path that is set below it.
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
        -- The same as `replace_queries` in a caller's transaction.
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
    -- The same as `follow_predecessor_queries` in a caller's transaction.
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

-- Sets `changed_by`. As a trigger, it covers the writes of every release.
create function rota_mark_changed() returns trigger language plpgsql as $mark$ begin
    new.changed_by := pg_catalog.pg_current_xact_id()::text::bigint;
    return new;
end $mark$;

-- When a debounced job ends, marks the earlier unsuccessful jobs of its key as `outdated`. When it is requeued, lets a later
-- job of its key supersede it.
create function rota_track_debounced() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set jit = off as $debounced$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if tg_op = 'UPDATE' then
        -- A new link makes `promote` supersede the job.
        update ROTA_LINKS set stage = 'new' where parent = new.id and n = 0 and stage = 'open';
        return null;
    end if;
    update ROTA_HISTORY
    set outdated = true
    where debounce_key = old.debounce_key and task = old.task and outdated is not true and state in ('failed', 'cancelled')
      and (created_at, id) < (old.created_at, old.id);
    return null;
end $debounced$;

create trigger rota_count_insert after insert on rota_history referencing new table as added
for each statement execute function rota_count_finished();

create trigger rota_count_delete after delete on rota_history referencing old table as removed
for each statement execute function rota_count_finished();

-- Rota never updates or truncates finished jobs, but an operator may.
create trigger rota_count_update after update on rota_history referencing old table as removed new table as added
for each statement execute function rota_count_finished();

create trigger rota_count_truncate after truncate on rota_history for each statement execute function rota_count_finished();

-- However a job ends, its row is deleted.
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

-- Every query that requeues a running job sets `excused`.
create trigger rota_debounced_requeued after update of excused on rota_jobs
for each row when (new.debounce_key is not null and new.awaited and new.worker is null)
execute function rota_track_debounced();
