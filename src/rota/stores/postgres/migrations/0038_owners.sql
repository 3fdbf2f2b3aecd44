-- Older processes go on.

-- The most slots that a worker gives to single queues, as a JSON object by queue.
alter table rota_workers add column queue_slots text;

-- The name of the supervisor that has started a worker.
alter table rota_workers add column supervisor text;

-- The unique key, debounce and delay that a task declares, as a JSON object. Null if it declares none.
alter table rota_tasks add column call_defaults text;

-- The function for enqueueing from SQL follows those defaults. It keeps its privileges, but not its settings.
select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false);

create or replace function rota_enqueue(
    task text, args jsonb default '{}', queue text default null, priority integer default null, run_at timestamptz default null,
    delay interval default null, key text default null, max_attempts integer default null, key_until text default null
) returns uuid language plpgsql as $enqueue$ #variable_conflict use_column
    <<job>> declare
    created constant bigint := extract(epoch from statement_timestamp()) * 1000000;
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
    begin
    select * into declared from ROTA_TASKS where name = ROTA_ENQUEUE.task;
    queue := coalesce(queue, declared.queue, 'default');
    defaults := coalesce(declared.call_defaults, '{}');
    key := coalesce(key, defaults ->> 'key');
    if defaults ? 'replace' or (defaults ? 'key_waiting' and key_until is null) then
        raise invalid_parameter_value using
            message = 'this task frees its key when a job starts, which SQL cannot do: enqueue it from Python or over HTTP';
    elsif defaults ? 'computes_key' and key is null then
        raise invalid_parameter_value using message = 'this task computes its unique key in Python: pass it with key =>';
    end if;
    key_until := coalesce(
        key_until, case when (defaults ->> 'key_for')::bigint > 3e15 then 'forever' else defaults ->> 'key_for' || ' us' end
    );
    lasts := key is not null and key_until is not null and key_until <> 'finished';
    key_for := case when key_until not in ('finished', 'forever') then key_until end;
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
        insert into ROTA_JOBS (id, task, queue, args, priority, due, state, max_attempts, key, created_at, expires_at)
        values (
            job.id, ROTA_ENQUEUE.task, ROTA_ENQUEUE.queue,
            case when jsonb_typeof(args) = 'array' then jsonb_build_object('*', args) else args end::text,
            coalesce(ROTA_ENQUEUE.priority, declared.priority, 0), job.due,
            case when job.due > created then 'scheduled' else 'queued' end,
            coalesce(ROTA_ENQUEUE.max_attempts, declared.max_attempts, 5), ROTA_ENQUEUE.key, created,
            job.due + declared.expires
        )
        on conflict do nothing;
        exit when found;
        select id into job.id from ROTA_JOBS where key = ROTA_ENQUEUE.key and task = ROTA_ENQUEUE.task;
        if found then
            return job.id;
        end if;
    end loop;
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

-- The jobs that a user of the HTTP API has enqueued under a restricted grant. Other jobs have no entry. The user follows
-- the members of the context that could have another of its name inside.
create index concurrently rota_jobs_owner
on rota_jobs ((left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)), id)
where strpos(context, '"rota.user"') > 0;

create index concurrently rota_history_owner
on rota_history ((left(substring(context collate "C" from '^.*"rota[.]user":"([^"]*)"'), 200)), id)
where strpos(context, '"rota.user"') > 0;
