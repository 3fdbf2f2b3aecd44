-- Older processes go on.

-- The key of a debounced job. Unlike `key`, it stays after the claim, so that a later call finds the job.
alter table rota_jobs add column debounce_key text;

alter table rota_history add column debounce_key text;

-- The job that runs in place of a debounced job which was waiting to run again.
alter table rota_history add column superseded_by text;

-- Set on a debounced job that did not succeed, once a later call has made its arguments stale.
alter table rota_history add column outdated boolean;

-- The claim during which writes to a running job are postponed. See `shields.sql`.
alter table rota_jobs add column shielded_claim integer;

create index rota_jobs_debounce on rota_jobs (debounce_key, task) where debounce_key is not null;

-- The jobs that a health check examines. A plain job has no entry until it is requeued, and a claim writes none of these columns.
create index rota_jobs_begun on rota_jobs (id) where reason is not null or version > 1 or listening;

-- Counts scheduled jobs without reading their rows. The form of the condition keeps other queries from choosing it.
create index rota_jobs_scheduled_counts on rota_jobs (queue, task, due) where '' || state = 'scheduled';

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

create trigger rota_debounced_ended after delete on rota_jobs
for each row when (old.debounce_key is not null) execute function rota_track_debounced();

create trigger rota_debounced_retried after delete on rota_history
for each row when (old.debounce_key is not null) execute function rota_track_debounced('retried');

-- Every query that requeues a running job sets `excused`.
create trigger rota_debounced_requeued after update of excused on rota_jobs
for each row when (new.debounce_key is not null and new.awaited and new.worker is null)
execute function rota_track_debounced();

-- The function for enqueueing from SQL debounces too. It keeps its privileges, but not its settings.
select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false);

create or replace function rota_enqueue(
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

do $search_path$ declare
    schema constant text := (select relnamespace::regnamespace from pg_class where oid = current_setting('rota.jobs_table')::regclass);
    begin
    execute 'alter function ' || schema || '.ROTA_ENQUEUE set search_path = pg_catalog, ' || schema || ', pg_temp'
        || ' set enable_seqscan = off set enable_bitmapscan = off set jit = off'
        || ' set standard_conforming_strings = on set timezone = ''UTC''';
end $search_path$;

create index concurrently rota_history_debounce on rota_history (debounce_key, task)
where debounce_key is not null and outdated is not true and state in ('failed', 'cancelled');
