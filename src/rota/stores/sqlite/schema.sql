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

-- A job that is not finished. It runs when it has a worker; its state then says where it was claimed from.
create table rota_jobs (
    id text primary key,
    task text not null,
    queue text not null,
    args text not null,
    priority integer not null,
    due integer not null,
    state text not null check (state in ('scheduled', 'queued', 'held')),
    max_attempts integer not null,
    key text,
    key_waiting integer not null default 0,
    created_at integer not null,
    claim integer not null default 0,
    excused integer not null default 0,
    looks integer not null default 0,
    worker text,
    claimed_at integer,
    cancelling integer not null default 0,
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
    -- Whether the job's last run ended in a wait that a signal or one of its children can end before the job is due.
    listening boolean,
    -- Whether that happened while the job was running, so that it must not begin such a wait.
    woken boolean,
    -- A job with `halt` that has failed keeps its place in its sequence.
    halt boolean,
    -- Changes with each write to the job's streams, for the processes that read them.
    stream_writes integer,
    fair text,
    -- Set on the item that was queued early for a full batch, until it has collected the others.
    leads integer,
    -- How many of the job's attempts were lost with their worker. It is reset with the attempts.
    losses integer not null default 0,
    -- The version of its task that a job began with. Null means 1, or that it has not begun.
    version integer,
    -- How many failed calls and lost workers cost a job no attempt. Null means none.
    spared integer,
    -- The key of a debounced job. Unlike `key`, it stays after the claim, so that a later call finds the job.
    debounce_key text
);

create index rota_jobs_ready on rota_jobs (queue, priority desc, due, id) where state = 'queued' and worker is null;

create index rota_jobs_scheduled on rota_jobs (due) where state = 'scheduled';

create unique index rota_jobs_key on rota_jobs (key, task) where key is not null;

-- A room is opened for each queue, so that what waits for a worker of one queue keeps nobody else waiting.
create index rota_jobs_held on rota_jobs (held_limit, held_key, queue, priority desc, due, id) where state = 'held';

create index rota_jobs_expiry on rota_jobs (expires_at) where expires_at is not null;

create index rota_jobs_sequence on rota_jobs (sequence, ticket) where sequence is not null;

-- The waiting jobs of each fairness key. They are also in the indexes of all queued and all held jobs. A query repeats
-- the odd condition, which rules those out: without statistics, the planner would sort a whole backlog instead.
create index rota_jobs_ready_fair on rota_jobs (queue, priority, fair, due, id)
where state || '' = 'queued' and worker is null and fair is not null;

create index rota_jobs_held_fair on rota_jobs (held_limit, held_key, queue, priority, fair, due, id)
where state || '' = 'held' and fair is not null;

-- The waiting items of each group.
create index rota_jobs_items on rota_jobs (substr(context, 17, 32), due, id) where substr(context, 3, 11) = 'rota.batch"';

-- The jobs that a user of the HTTP API has enqueued under a restricted grant. Other jobs have no entry.
create index rota_jobs_owner
on rota_jobs (case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end, id)
where instr(context, '"rota.user"') > 0;

create index rota_jobs_debounce on rota_jobs (debounce_key, task) where debounce_key is not null;

-- The jobs that a health check examines. A plain job has no entry until it is requeued, and a claim writes none of these columns.
create index rota_jobs_begun on rota_jobs (id) where reason is not null or version > 1 or listening;

-- A finished job.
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
    took integer,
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

-- On an expression, so that only pruning uses it: SQLite would take it for any search by state, and then sort all it found.
create index rota_history_finished on rota_history (state || '', finished_at);

create index rota_history_failed on rota_history (id) where state = 'failed';

create index rota_history_key on rota_history (key, id) where key is not null;

create index rota_history_cancelled on rota_history (id) where state = 'cancelled';

create index rota_history_halted on rota_history (sequence, ticket) where halt and state = 'failed';

create index rota_history_owner
on rota_history (case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end, id)
where instr(context, '"rota.user"') > 0;

create index rota_history_debounce on rota_history (debounce_key, task)
where debounce_key is not null and outdated is not true and state <> 'succeeded';

-- Finds the finished jobs of a debounce key.
create index rota_history_debounce_key on rota_history (debounce_key, id) where debounce_key is not null;

-- An attempt that did not succeed.
create table rota_attempts (
    job text not null,
    claim integer not null,
    attempt integer not null,
    worker text,
    ended_at integer not null,
    outcome text not null,
    took integer not null,
    error_type text,
    error_message text,
    error_trace text,
    -- Why an attempt ended: a `rota.model.Cause`.
    cause text,
    primary key (job, claim)
);

create table rota_workers (
    id text primary key,
    name text not null,
    host text not null,
    pid integer not null,
    queues text,
    tasks text not null,
    concurrency integer not null,
    lease integer not null,
    version text not null,
    started_at integer not null,
    lease_until integer not null,
    asleep integer not null default 0,
    -- Why the worker before this one ended, where it was no stop: a worker beside a program is started again when it falls.
    trouble text,
    -- The limits under which a worker's claims take places, as JSON: [task, name]. Others count what it runs under limits it has not.
    limits text,
    -- The schema version that the worker supports. Null for workers that predate this script.
    supports integer,
    -- Whether the worker records starts. Null for workers that predate this script.
    records_starts boolean,
    -- The queues that a worker of all queues leaves out, as a JSON array.
    excluded text,
    -- The versions above 1 of a worker's tasks, as a JSON object by name.
    task_versions text,
    -- The `rota.model.states.Fault` that a row reports about a running worker.
    fault text,
    -- The same for each of a worker's tasks that declares one, by name.
    retentions text,
    -- Whether the worker takes requests. Null if it is older.
    takes_requests integer,
    -- The last request to the worker: 'quiet', 'resume' or 'stop'.
    request text,
    -- Whether the worker has stopped claiming on request.
    quiet integer,
    -- The most slots that a worker gives to single queues, as a JSON object by queue.
    queue_slots text,
    -- The name of the supervisor that has started a worker.
    supervisor text
);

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
    started_at integer,
    keep_until integer,
    closed_until integer,
    opens_at integer,
    look_at integer,
    -- By queue, the fairness key whose held job had the last turn, as a JSON object.
    turns text,
    -- The units of a rate limit that were in use after its last start. Null means one.
    used real,
    -- The cost of a held job that cheaper jobs must not overtake.
    wanted bigint,
    -- The last pause of a partition. A pause also sets `closed_until`, which is all that claims obey.
    paused_at integer,
    paused_until integer,
    paused_by text,
    primary key (name, key)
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
    paused_at integer not null,
    paused_until integer,
    paused_by text not null
);

-- The places that claims let jobs take in a room, together: `jobs` is the claim by the id of each, and `taken` how many there are.
-- One counts only while its job runs under that very claim.
create table rota_places (
    id integer primary key,
    name text not null,
    key text not null,
    taken integer not null,
    jobs text not null,
    -- Whether the places were given by such another: then the workers that run these jobs tell the room nothing when they end.
    adopted integer not null default 0
);

create index rota_places_room on rota_places (name, key);

-- How far each schedule is. What its jobs are is in the code of the workers that fire it.
create table rota_schedules (
    task text not null,
    name text not null,
    cron text not null,
    zone text not null,
    worker text not null,
    settled_at integer not null,
    next_at integer not null,
    keep_until integer not null,
    last_at integer,
    missed integer not null,
    -- The times and jobs of a declared schedule's last runs.
    runs text not null default '',
    primary key (task, name)
);

-- The history of outcomes, run times, wait times and queue depth. `position` is a time or an id, and `data` is JSON.
create table rota_metrics (
    series text not null,
    position integer not null,
    data text not null,
    primary key (series, position)
);

-- The number of finished jobs, kept by triggers so that it is right whichever version writes. `oldest` is the earliest due time
-- since the counter was last zero.
create table rota_finished_counts (
    queue text not null,
    task text not null,
    state text not null,
    jobs integer not null,
    oldest integer not null,
    primary key (queue, task, state)
) without rowid;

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
    -- When a signal or message arrived. It rises within a job, even if the clock does not.
    arrival integer,
    primary key (job, name, n)
);

create index rota_links_parent on rota_links (parent, job) where parent is not null;

create index rota_links_pending on rota_links (job) where stage in ('new', 'ended', 'abandoned');

create index rota_links_steps on rota_links (job, position) where position is not null;

-- The schedules that are saved at run time. They have a table of their own, because older workers read and prune all rows of
-- the other. `data` is the whole schedule as JSON.
create table rota_stored_schedules (
    task text not null,
    name text not null,
    next_at bigint not null,
    revision text not null,
    data text not null,
    primary key (task, name)
);

create index rota_stored_schedules_due on rota_stored_schedules (next_at);

-- What one run of a job has logged. `data` is its lines as JSON.
create table rota_logs (
    job text not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);

-- The unique keys that outlast their jobs. `expires_at` is null for a key that lasts forever.
-- The key of an HTTP request has an empty `task`, the `digest` of the body, and a JSON array of the ids of its `jobs`.
create table rota_keys (
    task text not null,
    key text not null,
    job text not null,
    created_at integer not null,
    expires_at integer,
    digest text,
    jobs text,
    primary key (task, key)
) without rowid;

create index rota_keys_expiry on rota_keys (expires_at) where expires_at is not null;

-- The sizes of single keys of limits. `key` is a partition's; see `rota.rules.keys.spellings`.
create table rota_key_sizes (
    name text not null,
    key text not null,
    size text not null,
    burst integer,
    burst_for text,
    primary key (name, key)
) without rowid;

-- One row: how far pruning has come among jobs of different retentions, as a JSON object by rule.
create table rota_pruning (
    id integer primary key,
    positions text not null
);

-- The sizes that callers' transactions have changed, until `promote` has rechecked their held jobs. `key` is empty for a whole
-- limit.
create table rota_resizes (
    id integer primary key,
    name text not null,
    key text not null
);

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

-- Those workers check the required version only when their process opens the store, and not when they restart inside it.
create trigger rota_refuse_outdated after insert on rota_workers when new.supports is null begin
    select raise(abort, 'the store uses features of a newer Rota: install a newer Rota here')
    where (select max(needs) from rota_migrations) >= 14;
end;

-- However a job ends, its row is deleted. A job that is not in the history then was deleted, or is not kept.
-- Last changed in migrations/0037_envelopes.sql.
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
    update rota_history set sequence = old.sequence where id = old.id and old.sequence is not null;
end;

-- The first statement is for workers that do not know the column.
create trigger rota_debounced_ended after delete on rota_jobs when old.debounce_key is not null begin
    update rota_history set debounce_key = old.debounce_key where id = old.id and debounce_key is null;
    update rota_history
    set outdated = true
    where debounce_key = old.debounce_key and task = old.task and outdated is not true and state <> 'succeeded'
      and (created_at, id) < (old.created_at, old.id);
end;

-- For a retry by a process that does not know the column.
create trigger rota_debounced_retried after delete on rota_history when old.debounce_key is not null begin
    update rota_jobs set debounce_key = old.debounce_key where id = old.id and debounce_key is null;
end;

-- Every query that requeues a running job sets `excused`. A new link makes `promote` supersede the job.
create trigger rota_debounced_requeued after update of excused on rota_jobs
when new.debounce_key is not null and new.awaited and new.worker is null begin
    update rota_links set stage = 'new' where parent = new.id and n = 0 and stage = 'open';
end;
