-- Rota's tables on SQLite, as the scripts in `migrations/` leave them. Rota never runs this file: to create a store, run
-- `rota migrate`. Edit it with each new script. A test checks that both give the same schema.
--
-- A time is in microseconds since 1970 (UTC), and a duration is in microseconds. An id is a UUID as text.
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
create table rota_jobs (
    id text primary key,
    task text not null,
    queue text not null,
    -- The arguments, as a JSON object by name. Unnamed arguments are an array under `*`.
    args text not null,
    priority integer not null,
    -- The earliest time at which the job may start. It is in the year 9999 while the job waits for other jobs or for a signal
    -- without a timeout.
    due integer not null,
    -- `scheduled` until the job is due, then `queued`. `held` while a limit keeps it from starting.
    state text not null check (state in ('scheduled', 'queued', 'held')),
    max_attempts integer not null,
    -- The unique key. It is unique within a task.
    key text,
    -- Whether the first claim releases the unique key. Otherwise the end of the job does.
    key_waiting integer not null default 0,
    created_at integer not null,
    -- The number of claims so far. A worker's writes name its claim, so that those of a stale worker are refused.
    claim integer not null default 0,
    -- The number of claims that are not attempts: releases, snoozes, and all before a manual retry. The job has used `claim -
    -- excused` attempts.
    excused integer not null default 0,
    -- How many times in a row a worker has released the job because it did not know the task or its version.
    looks integer not null default 0,
    -- The `id` in `rota_workers` of the worker that has claimed the job.
    worker text,
    claimed_at integer,
    -- Whether a cancellation was requested while the job is running.
    cancelling integer not null default 0,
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
    -- Whether the job is suspended in a wait that a signal or one of its children can end before `due`.
    listening boolean,
    -- Whether such a signal or child arrived while the job was running. The job is then not suspended.
    woken boolean,
    -- Whether the later jobs of its sequence keep waiting if this job fails.
    halt boolean,
    -- Changes with each write to the job's streams, so that their readers notice the write.
    stream_writes integer,
    -- The fairness key. Within a queue and a priority, the keys take turns.
    fair text,
    -- Set on the item of a batch task that was queued early because its batch is full, until it has collected the other items.
    leads integer,
    -- How many attempts were lost with their worker. It is reset with the attempts.
    losses integer not null default 0,
    -- The version of its task that the job began with. Null means 1, or that the job has not begun.
    version integer,
    -- How many failed batch calls and lost workers cost the job no attempt, because another job may have been at fault. Null
    -- means none.
    spared integer,
    -- The key of a debounced job. Unlike `key`, it stays after the claim, so that a later call finds the job.
    debounce_key text
);

-- The order in which workers claim jobs.
create index rota_jobs_ready on rota_jobs (queue, priority desc, due, id) where state = 'queued' and worker is null;

create index rota_jobs_scheduled on rota_jobs (due) where state = 'scheduled';

create unique index rota_jobs_key on rota_jobs (key, task) where key is not null;

-- The held jobs of each partition. They are released per queue, so that a queue without a free worker delays no other.
create index rota_jobs_held on rota_jobs (held_limit, held_key, queue, priority desc, due, id) where state = 'held';

create index rota_jobs_expiry on rota_jobs (expires_at) where expires_at is not null;

create index rota_jobs_sequence on rota_jobs (sequence, ticket) where sequence is not null;

-- The queued and the held jobs of each fairness key. A query selects these two indexes by repeating `state || ''`, which the
-- indexes of all queued and all held jobs do not match. Without statistics, the planner would use those and sort a whole
-- backlog.
create index rota_jobs_ready_fair on rota_jobs (queue, priority, fair, due, id)
where state || '' = 'queued' and worker is null and fair is not null;

create index rota_jobs_held_fair on rota_jobs (held_limit, held_key, queue, priority, fair, due, id)
where state || '' = 'held' and fair is not null;

-- The items of batch tasks, by the group that is recorded at the start of `context`.
create index rota_jobs_items on rota_jobs (substr(context, 17, 32), due, id) where substr(context, 3, 11) = 'rota.batch"';

-- The jobs that a user of the HTTP API has enqueued under a restricted grant, by user.
create index rota_jobs_owner
on rota_jobs (case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end, id)
where instr(context, '"rota.user"') > 0;

create index rota_jobs_debounce on rota_jobs (debounce_key, task) where debounce_key is not null;

-- The jobs that a health check examines. A plain job has no entry until it is requeued, and a claim writes none of these
-- columns.
create index rota_jobs_begun on rota_jobs (id) where reason is not null or version > 1 or listening;

-- The finished jobs, until retention prunes them. A column without a comment is as in `rota_jobs`.
create table rota_history (
    id text primary key,
    task text not null,
    queue text not null,
    state text not null check (state in ('succeeded', 'failed', 'cancelled')),
    priority integer not null,
    due integer not null,
    created_at integer not null,
    claim integer not null,
    excused integer not null,
    max_attempts integer not null,
    args text not null,
    key text,
    key_waiting integer not null,
    worker text,
    claimed_at integer,
    finished_at integer not null,
    -- The duration of the last attempt.
    took integer,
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

-- For pruning. Only a query that repeats `state || ''` can use it. SQLite would otherwise choose it for every search by state,
-- and sort all the rows found.
create index rota_history_finished on rota_history (state || '', finished_at);

create index rota_history_failed on rota_history (id) where state = 'failed';

create index rota_history_key on rota_history (key, id) where key is not null;

create index rota_history_cancelled on rota_history (id) where state = 'cancelled';

-- The failed jobs that halt their sequences.
create index rota_history_halted on rota_history (sequence, ticket) where halt and state = 'failed';

create index rota_history_owner
on rota_history (case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end, id)
where instr(context, '"rota.user"') > 0;

-- The debounced jobs that a later call has yet to mark as `outdated`.
create index rota_history_debounce on rota_history (debounce_key, task)
where debounce_key is not null and outdated is not true and state <> 'succeeded';

-- For a search by key.
create index rota_history_debounce_key on rota_history (debounce_key, id) where debounce_key is not null;

-- The attempts that did not succeed. They are deleted with their job.
create table rota_attempts (
    job text not null,
    claim integer not null,
    attempt integer not null,
    worker text,
    ended_at integer not null,
    -- `failed`, `again`, `snoozed`, `released`, `cancelled` or `lost`.
    outcome text not null,
    took integer not null,
    error_type text,
    error_message text,
    error_trace text,
    -- Why the attempt ended, as a `rota.model.Cause`, if one applies.
    cause text,
    primary key (job, claim)
);

-- The registered workers. One lease covers all jobs that a worker has claimed.
create table rota_workers (
    id text primary key,
    name text not null,
    host text not null,
    pid integer not null,
    -- The queues that the worker serves, as a JSON array. Null means all. It is empty during a graceful shutdown.
    queues text,
    -- The names of its tasks, as a JSON array.
    tasks text not null,
    -- Its number of slots. It is 0 in a row that only reports a crash or a fault.
    concurrency integer not null,
    -- The time by which a heartbeat extends `lease_until`.
    lease integer not null,
    -- Its release of Rota.
    version text not null,
    started_at integer not null,
    -- After this time, other workers requeue its jobs.
    lease_until integer not null,
    -- Whether the worker is idle, and must be notified of a new job.
    asleep integer not null default 0,
    -- The error that crashed this worker, or the embedded worker that it replaces. With `fault`, the error of that fault.
    trouble text,
    -- The limits that the worker enforces, as a JSON array of [task, limit]. For a limit that it lacks, other workers store the
    -- permits of its jobs.
    limits text,
    -- The schema version that the worker supports. Null for a worker that predates version 14.
    supports integer,
    -- Whether the worker writes `rota_jobs.started`.
    records_starts boolean,
    -- The queues that a worker of all queues leaves out, as a JSON array.
    excluded text,
    -- The versions above 1 of its tasks, as a JSON object by task.
    task_versions text,
    -- The `rota.model.states.Fault` that this row reports about the running worker of the same name.
    fault text,
    -- The retentions that its tasks declare, as a JSON object by task. Its app's retention has the empty key.
    retentions text,
    -- Whether the worker reads `request`.
    takes_requests integer,
    -- The last request to the worker: `quiet`, `resume` or `stop`.
    request text,
    -- Whether the worker has stopped claiming on request.
    quiet integer,
    -- The most slots that it gives to single queues, as a JSON object by queue.
    queue_slots text,
    -- The name of the supervisor that started it.
    supervisor text
);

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
    started_at integer,
    -- When `started_at` no longer matters, so that the row can be pruned.
    keep_until integer,
    -- The end of a cooldown or a pause. No job starts before it.
    closed_until integer,
    -- When the next held job can start. Null if a running job must end first.
    opens_at integer,
    -- When a claim next rechecks the partition's held jobs. Null if it holds none.
    look_at integer,
    -- The fairness key whose held job had the last turn, as a JSON object by queue.
    turns text,
    -- The units of a rate limit that were in use after the last start. Null means one.
    used real,
    -- The cost of a held job that cheaper jobs must not overtake.
    wanted bigint,
    -- The partition's last pause, for display. Claims obey `closed_until`, which a pause sets too.
    paused_at integer,
    paused_until integer,
    paused_by text,
    -- The microseconds in which a rate with a burst or costs replenished one unit, at its last start.
    unit_span real,
    -- A copy of `started_at`, which only the workers of 0.13 read.
    unit_span_for integer,
    primary key (name, key)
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
    paused_at integer not null,
    paused_until integer,
    paused_by text not null
);

-- The permits of concurrency limits. A row has the permits that one claim took in the partition `name`, `key`. A permit counts
-- only while its job runs under the same claim.
create table rota_places (
    id integer primary key,
    name text not null,
    key text not null,
    -- The number of members of `jobs`.
    taken integer not null,
    -- The jobs' claim numbers, as a JSON object by job id.
    jobs text not null,
    -- Whether the jobs run on a worker that lacks the limit, and another worker stored their permits. The partition is then
    -- rechecked on a timer, because that worker does not report the jobs' ends to it.
    adopted integer not null default 0
);

create index rota_places_room on rota_places (name, key);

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
    settled_at integer not null,
    -- The first scheduled run after `settled_at`. It is in the year 9999 while the schedule is paused.
    next_at integer not null,
    -- When the row is pruned, unless a worker advances it.
    keep_until integer not null,
    -- The last scheduled run that was enqueued.
    last_at integer,
    -- The number of scheduled runs that were missed because no worker was running.
    missed integer not null,
    -- The times and job ids of the last runs.
    runs text not null default '',
    primary key (task, name)
);

-- Series of small records: the charts' history of outcomes, run times, wait times and queue depth, the audit log, and others.
-- `position` is a time or an id, and `data` is JSON.
create table rota_metrics (
    series text not null,
    position integer not null,
    data text not null,
    primary key (series, position)
);

-- The number of finished jobs. Triggers keep it, so it is right whichever release writes them.
create table rota_finished_counts (
    queue text not null,
    task text not null,
    state text not null,
    jobs integer not null,
    -- The earliest due time since the count was last zero.
    oldest integer not null,
    primary key (queue, task, state)
) without rowid;

-- The dependencies, saved steps, signals, messages and stream items of jobs. `../sql/dependencies/queries.sql` explains how
-- `name` and `n` show the kind of a row.
create table rota_links (
    job text not null,
    name text not null,
    n integer not null,
    -- The job that `job` waits for: a parent, its predecessor in a sequence, or a child that one of its steps enqueued.
    parent text,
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
    -- When a signal or message arrived. It rises within a job, even if the clock does not.
    arrival integer,
    -- For a saved step: when its function was called or its wait began, and how long the function ran. Without the prefix, they
    -- would hide a job's columns in the queries that read both tables.
    step_started_at integer,
    step_took integer,
    primary key (job, name, n)
);

create index rota_links_parent on rota_links (parent, job) where parent is not null;

-- The links that workers have yet to settle.
create index rota_links_pending on rota_links (job) where stage in ('new', 'ended', 'abandoned');

create index rota_links_steps on rota_links (job, position) where position is not null;

-- The schedules that are saved at run time.
create table rota_stored_schedules (
    task text not null,
    name text not null,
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
    job text not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);

-- The lasting keys: unique keys that outlast their jobs. The idempotency key of an HTTP request has an empty `task`.
create table rota_keys (
    task text not null,
    key text not null,
    job text not null,
    created_at integer not null,
    -- Null for a key that lasts forever.
    expires_at integer,
    -- For an HTTP request: the digest of its body, and the ids of its jobs as a JSON array.
    digest text,
    jobs text,
    primary key (task, key)
) without rowid;

create index rota_keys_expiry on rota_keys (expires_at) where expires_at is not null;

-- The overrides for single keys of limits. The other columns are as in `rota_limits`.
create table rota_key_sizes (
    name text not null,
    -- A partition's key. The keys `7` and `"7"` share a row; see `rota.rules.limits.key_text.sized_key`.
    key text not null,
    size text not null,
    burst integer,
    -- A copy of `size`, which only the workers of 0.13 read.
    burst_for text,
    primary key (name, key)
) without rowid;

-- One row: how far pruning has advanced under each retention rule, as a JSON object.
create table rota_pruning (
    id integer primary key,
    positions text not null
);

-- The overrides that were changed in a caller's transaction, until a worker has rechecked their held jobs. `key` is empty for a
-- whole limit.
create table rota_resizes (
    id integer primary key,
    name text not null,
    key text not null
);

-- These three triggers keep `rota_finished_counts`.
create trigger rota_count_insert after insert on rota_history begin
    insert into rota_finished_counts values (new.queue, new.task, new.state, 1, new.due)
    on conflict (queue, task, state) do update set jobs = jobs + 1, oldest = min(oldest, excluded.oldest);
end;

create trigger rota_count_delete after delete on rota_history begin
    update rota_finished_counts set jobs = jobs - 1 where queue = old.queue and task = old.task and state = old.state;
    delete from rota_finished_counts where queue = old.queue and task = old.task and state = old.state and jobs = 0;
end;

-- Rota never updates a finished job, but an operator may, for example to rename a task.
create trigger rota_count_update after update of queue, task, state on rota_history begin
    update rota_finished_counts set jobs = jobs - 1 where queue = old.queue and task = old.task and state = old.state;
    insert into rota_finished_counts values (new.queue, new.task, new.state, 1, new.due)
    on conflict (queue, task, state) do update set jobs = jobs + 1, oldest = min(oldest, excluded.oldest);
end;

-- Copies the outcome of a job that has ended into the links of its followers, and abandons or deletes its own links. However a
-- job ends, its row is deleted. If it is not in `rota_history` then, it was deleted or is not kept.
create trigger rota_job_ended after delete on rota_jobs when old.awaited or old.waits is not null begin
    update rota_links
    set stage = 'abandoned',
        outcome = coalesce(
            (select state from rota_history where id = old.id),
            case when old.worker is not null and not old.cancelling then 'succeeded' else 'cancelled' end
        )
    where (old.key is not null or old.key_waiting) and job = old.id
      and name like '%' || char(31) || 'envelope' || char(31) || '0';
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
end;

-- Marks the earlier unsuccessful jobs of a debounce key as `outdated`.
create trigger rota_debounced_ended after delete on rota_jobs when old.debounce_key is not null begin
    update rota_history
    set outdated = true
    where debounce_key = old.debounce_key and task = old.task and outdated is not true and state <> 'succeeded'
      and (created_at, id) < (old.created_at, old.id);
end;

-- Lets a later job of its key supersede a debounced job that is requeued: `promote` does so for a link in the stage `new`.
-- Every query that requeues a running job sets `excused`.
create trigger rota_debounced_requeued after update of excused on rota_jobs
when new.debounce_key is not null and new.awaited and new.worker is null begin
    update rota_links set stage = 'new' where parent = new.id and n = 0 and stage = 'open';
end;
