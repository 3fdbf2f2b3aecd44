SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA released;
CREATE FUNCTION released.rota_check_worker() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if (select max(needs) from ROTA_MIGRATIONS) >= 14 then
        raise exception 'the store uses features of a newer Rota: install a newer Rota here';
    end if;
    return null;
end $$;
CREATE FUNCTION released.rota_count_finished() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ declare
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
        perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
        insert into ROTA_FINISHED_COUNTS
        select queue, task, state, pg_catalog.count(*), pg_catalog.min(due) from added group by queue, task, state;
        perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
    end if;
    if tg_op in ('DELETE', 'UPDATE') then
        execute 'insert into ' || counts || ' select queue, task, state, -count(*), null from removed group by queue, task, state';
        execute 'select (select id from ' || history || ' order by id desc limit 1) is null' into emptied;
        if emptied then
            execute 'insert into ' || counts || ' select queue, task, state, -sum(jobs), null from ' || counts
                || ' where not exists (select from ' || history || ') group by queue, task, state having sum(jobs) <> 0';
        end if;
    end if;
    if random() < 0.002 and current_setting('transaction_isolation') = 'read committed' then
        execute 'with merged as (delete from ' || counts || ' where ctid = any(array(select ctid from ' || counts
            || ' for update skip locked)) returning *) insert into ' || counts
            || ' select queue, task, state, sum(jobs), min(oldest) from merged group by queue, task, state having sum(jobs) <> 0';
    end if;
    return null;
end $$;
CREATE FUNCTION released.rota_end_links() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$ declare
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
        delete from ROTA_LINKS
        where job = old.id and stage <> 'abandoned' and name not like inbox_lock and not (stage = 'ended' and name like envelope);
        delete from ROTA_LINKS
        where ctid = any(array(select ctid from ROTA_LINKS where job = old.id and name like inbox_lock for update skip locked));
    elsif old.sequence is not null then
        update ROTA_HISTORY set sequence = old.sequence where id = old.id;
    end if;
    return null;
end $$;
CREATE FUNCTION released.rota_enqueue(task text, args jsonb DEFAULT '{}'::jsonb, queue text DEFAULT NULL::text, priority integer DEFAULT NULL::integer, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, delay interval DEFAULT NULL::interval, key text DEFAULT NULL::text, max_attempts integer DEFAULT NULL::integer, key_until text DEFAULT NULL::text) RETURNS uuid
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'released', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    SET standard_conforming_strings TO 'on'
    SET "TimeZone" TO 'UTC'
    AS $$ #variable_conflict use_column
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
    if declared.expires is not null and (select max(needs) from ROTA_MIGRATIONS) < 14 then
        if exists (select from ROTA_WORKERS where supports is null) then
            raise exception 'this task expires, and a worker is too old for that: install a newer Rota there';
        end if;
        update ROTA_MIGRATIONS set needs = 14 where version = (select max(version) from ROTA_MIGRATIONS);
    end if;
    loop
        tick := extract(epoch from clock_timestamp()) * 1000000;
        tick := (tick / 1000 << 18) + (mod(tick, 1000) << 18) / 1000;
        id := overlay(lpad(to_hex(tick >> 6), 15, '0') placing '7' from 13 for 0) || to_hex(128 + (tick & 63))
            || left(md5(gen_random_uuid()::text), 14);
        if lasts then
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
        from (select * from ROTA_WORKERS where asleep and lease_until > created order by lease_until offset 0) as leased
        where wake_channel is not null and notify is not false
        order by wake_channel collate "C" desc
    ) as ordered;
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
end $$;
CREATE FUNCTION released.rota_mark_changed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ begin
    new.changed_by := pg_catalog.pg_current_xact_id()::text::bigint;
    return new;
end $$;
CREATE FUNCTION released.rota_notify_watchers() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if has_table_privilege(to_regclass('ROTA_WATCHES'), 'select') then
        perform pg_notify('rota_watch_' || listener, job::text) from ROTA_WATCHES where job = any(array(select id from added));
    end if;
    return null;
end $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE released.rota_attempts (
    job uuid NOT NULL,
    claim integer NOT NULL,
    attempt integer NOT NULL,
    worker text,
    ended_at bigint NOT NULL,
    outcome text NOT NULL,
    took bigint NOT NULL,
    error_type text,
    error_message text,
    error_trace text,
    cause text
);
CREATE TABLE released.rota_finished_counts (
    queue text NOT NULL,
    task text NOT NULL,
    state text NOT NULL,
    jobs bigint NOT NULL,
    oldest bigint
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', autovacuum_vacuum_cost_delay='0');
ALTER TABLE ONLY released.rota_finished_counts REPLICA IDENTITY FULL;
CREATE TABLE released.rota_history (
    id uuid NOT NULL,
    task text NOT NULL,
    queue text NOT NULL,
    state text NOT NULL,
    priority integer NOT NULL,
    due bigint NOT NULL,
    created_at bigint NOT NULL,
    claim integer NOT NULL,
    excused integer NOT NULL,
    max_attempts integer NOT NULL,
    args text NOT NULL,
    key text,
    key_waiting boolean NOT NULL,
    worker text,
    claimed_at bigint,
    finished_at bigint NOT NULL,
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
    cancelled_by text,
    CONSTRAINT rota_history_state_check CHECK ((state = ANY (ARRAY['succeeded'::text, 'failed'::text, 'cancelled'::text])))
);
CREATE TABLE released.rota_jobs (
    id uuid NOT NULL,
    task text NOT NULL,
    queue text NOT NULL,
    args text NOT NULL,
    priority integer NOT NULL,
    due bigint NOT NULL,
    state text NOT NULL,
    max_attempts integer NOT NULL,
    key text,
    key_waiting boolean DEFAULT false NOT NULL,
    created_at bigint NOT NULL,
    claim integer DEFAULT 0 NOT NULL,
    excused integer DEFAULT 0 NOT NULL,
    looks integer DEFAULT 0 NOT NULL,
    worker text,
    claimed_at bigint,
    cancelling boolean DEFAULT false NOT NULL,
    reason text,
    progress text,
    held_limit text,
    held_key text,
    context text,
    expires_at bigint,
    replaced integer,
    max_due bigint,
    awaited boolean,
    waits integer,
    not_before bigint,
    sequence text,
    ticket bigint,
    started integer,
    at_most_once boolean,
    changed_by bigint DEFAULT ((pg_current_xact_id())::text)::bigint,
    listening boolean,
    woken boolean,
    halt boolean,
    fair text COLLATE pg_catalog."C",
    leads boolean,
    losses integer DEFAULT 0 NOT NULL,
    version integer,
    spared integer,
    CONSTRAINT rota_jobs_state_check CHECK ((state = ANY (ARRAY['scheduled'::text, 'queued'::text, 'held'::text])))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', autovacuum_vacuum_cost_delay='0', fillfactor='40');
CREATE TABLE released.rota_key_sizes (
    name text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    size text NOT NULL
);
CREATE TABLE released.rota_keys (
    task text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    job uuid NOT NULL,
    created_at bigint NOT NULL,
    expires_at bigint,
    digest text,
    jobs text
);
CREATE TABLE released.rota_limits (
    name text NOT NULL,
    size text NOT NULL
);
CREATE TABLE released.rota_links (
    job uuid NOT NULL,
    name text NOT NULL COLLATE pg_catalog."C",
    n integer NOT NULL,
    parent uuid,
    is_strict boolean NOT NULL,
    output boolean NOT NULL,
    stage text NOT NULL,
    outcome text,
    "position" bigint,
    reason text,
    result text,
    changed_by bigint DEFAULT ((pg_current_xact_id())::text)::bigint,
    arrival bigint
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='10000');
CREATE TABLE released.rota_logs (
    job uuid NOT NULL,
    claim integer NOT NULL,
    attempt integer NOT NULL,
    data text NOT NULL
);
CREATE TABLE released.rota_metrics (
    series text NOT NULL,
    "position" bigint NOT NULL,
    data text NOT NULL
);
CREATE TABLE released.rota_migrations (
    version integer NOT NULL,
    name text NOT NULL,
    applied_at bigint NOT NULL,
    needs integer DEFAULT 2 NOT NULL
);
CREATE TABLE released.rota_places (
    id bigint DEFAULT uuid_hash_extended(gen_random_uuid(), (0)::bigint) NOT NULL,
    name text NOT NULL,
    key text NOT NULL,
    taken integer NOT NULL,
    jobs jsonb NOT NULL,
    adopted boolean DEFAULT false NOT NULL,
    number bigint,
    oldest bigint
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');
CREATE TABLE released.rota_pruning (
    id integer NOT NULL,
    positions text NOT NULL
);
CREATE TABLE released.rota_queues (
    name text NOT NULL,
    paused_at bigint NOT NULL,
    paused_until bigint,
    paused_by text NOT NULL
);
CREATE TABLE released.rota_rooms (
    name text NOT NULL,
    key text NOT NULL,
    started_at bigint,
    keep_until bigint,
    closed_until bigint,
    opens_at bigint,
    look_at bigint,
    turns text,
    used double precision,
    wanted bigint
)
WITH (fillfactor='50', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');
CREATE TABLE released.rota_schedules (
    task text NOT NULL,
    name text NOT NULL,
    cron text NOT NULL,
    zone text NOT NULL,
    worker text NOT NULL,
    settled_at bigint NOT NULL,
    next_at bigint NOT NULL,
    keep_until bigint NOT NULL,
    last_at bigint,
    missed bigint NOT NULL,
    runs text DEFAULT ''::text NOT NULL
);
CREATE TABLE released.rota_slots (
    job uuid NOT NULL,
    claim integer NOT NULL,
    name text NOT NULL,
    key text NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', autovacuum_vacuum_cost_delay='0');
CREATE TABLE released.rota_stored_schedules (
    task text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    next_at bigint NOT NULL,
    revision text NOT NULL,
    data text NOT NULL
);
CREATE TABLE released.rota_tallies (
    name text NOT NULL,
    key text NOT NULL,
    worker text NOT NULL,
    taken integer NOT NULL
)
WITH (fillfactor='50', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');
CREATE TABLE released.rota_tasks (
    name text NOT NULL,
    queue text NOT NULL,
    priority integer NOT NULL,
    max_attempts integer NOT NULL,
    expires bigint,
    at_most_once boolean DEFAULT false NOT NULL,
    retention text,
    call_defaults text
);
CREATE UNLOGGED TABLE released.rota_watches (
    job uuid NOT NULL,
    listener bigint NOT NULL
);
CREATE TABLE released.rota_workers (
    id text NOT NULL,
    name text NOT NULL,
    host text NOT NULL,
    pid bigint NOT NULL,
    queues text,
    tasks text NOT NULL,
    concurrency integer NOT NULL,
    lease bigint NOT NULL,
    version text NOT NULL,
    started_at bigint NOT NULL,
    lease_until bigint NOT NULL,
    asleep boolean DEFAULT false NOT NULL,
    trouble text,
    limits text,
    supports integer,
    wake_channel text,
    records_starts boolean,
    excluded text,
    poll bigint,
    notify boolean,
    task_versions text,
    fault text,
    retentions text,
    takes_requests boolean,
    request text,
    quiet boolean,
    queue_slots text,
    supervisor text
)
WITH (fillfactor='20', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='200', autovacuum_vacuum_cost_delay='0');
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac32-7023-bee9-87d43a4cfdc7', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 21999, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac41-7a1e-88f7-4e5aeb8c4b1d', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 40698, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac44-79d1-95a8-df1d5556c885', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 20622, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac4c-7c19-9e9d-50970c9f08a2', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 13286, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac50-72fa-bd31-2e68f6f694a6', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 10751, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 10465, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 16545, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac59-7f64-9f63-49f6a01b265b', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 14890, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac5b-7bfa-89b9-e26112d00b66', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 38719, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 43440, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 32710, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac6a-782f-a5b7-294187fcb80a', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 25933, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ad4d-7c25-ae70-e58ef1b1a965', 1, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'failed', 398, 'rota.signals.Abandon', 'negative', 'Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac50-72fa-bd31-2e68f6f694a6', 2, 1, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 'snoozed', 19816, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 2, 1, '01a2d246-aeef-70be-8052-8c3806ae792e', 1767614400000000, 'snoozed', 26267, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 2, 1, '01a2d246-aeef-70be-8052-8c3806ae792e', 1767614400000000, 'snoozed', 62894, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-af84-72cc-bb9f-6227efdb42fb', 1, 1, '01a2d246-af8e-7f84-b499-769bd77d301b', 1767614400000000, 'again', 432, 'OSError', 'busy', 'OSError: busy', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b001-74b0-a90b-037485acb9f4', 1, 1, '01a2d246-b00a-72b9-8fcf-e593781d34dc', 1767614400000000, 'snoozed', 11835, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b007-7c0d-ac41-ba42c0b5c9db', 1, 1, '01a2d246-b00a-72b9-8fcf-e593781d34dc', 1767614400000000, 'snoozed', 21544, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b008-7d8f-a20e-502557f4718a', 1, 1, '01a2d246-b00a-72b9-8fcf-e593781d34dc', 1767614400000000, 'snoozed', 59467, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b0b1-7342-827a-0792aa783ef4', 1, 1, '00000000-0000-0000-0000-000000000001', 1767614400001000, 'lost', 1000, 'WorkerLost', 'worker lost: the lease of crashed 1 (00000000-0000-0000-0000-000000000001) ran out', '', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b0b1-7342-827a-0792aa783ef4', 2, 2, '00000000-0000-0000-0000-000000000002', 1767614400002000, 'lost', 1000, 'WorkerLost', 'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out', '', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b0eb-764b-b0a6-22d8a0b4ec68', 1, 1, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 'snoozed', 16091, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 1, 1, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 'snoozed', 51481, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b0f9-71ad-905a-0cb0e5f182bc', 1, 1, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 'snoozed', 30953, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b0f9-71ad-905a-0cb0e5f182bc', 2, 1, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 'snoozed', 12522, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b102-706c-a429-dfdc270ebc71', 1, 1, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 'failed', 459, 'rota.signals.Abandon', 'sold out', 'Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/theatre.py", line 53, in _ticket
    raise Abandon("sold out")
rota.signals.Abandon: sold out', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b177-780a-97b1-67945aa4bb92', 1, 1, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 'again', 367, 'ValueError', 'a guest is rude', 'Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude', 'call_failed');
INSERT INTO released.rota_attempts VALUES ('01a2d246-b173-7a56-9c1a-dde14b31ea41', 1, 1, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 'again', 367, 'ValueError', 'a guest is rude', 'Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude', 'call_failed');
INSERT INTO released.rota_attempts VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 1, 1, '01a2d246-b34b-7c47-bae7-9cdd6d094f9d', 1767614400000000, 'snoozed', 11885, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 1, 1, '01a2d246-b34b-7c47-bae7-9cdd6d094f9d', 1767614400000000, 'snoozed', 10623, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2d246-b343-7f67-b2fa-6e6bac3fe044', 1, 1, '01a2d246-b34b-7c47-bae7-9cdd6d094f9d', 1767614400000000, 'snoozed', 4156, 'ConnectionError', 'ring', 'Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/market.py", line 35, in ring
    raise ConnectionError(self.do("ring"))
ConnectionError: ring', NULL);
INSERT INTO released.rota_finished_counts VALUES ('default', 'square', 'failed', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('parts', 'square', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('items', 'index', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('items', 'index', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('greetings', 'greet', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('stage', 'receipt', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'failed', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'cancelled', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'cancelled', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'cancelled', -1, NULL);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('sales', 'sell', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('sales', 'sell', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('tickets', 'ticket', 'succeeded', -1, NULL);
INSERT INTO released.rota_finished_counts VALUES ('desk', 'reserve', 'cancelled', 1, 1767614700000000);
INSERT INTO released.rota_history VALUES ('01a2d246-ad4d-7c25-ae70-e58ef1b1a965', 'square', 'default', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":-1}', NULL, false, '01a2d246-ac7f-7ad8-a440-261164ec1eaf', 1767614400000000, 1767614400000000, 398, NULL, 'negative', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-acf0-7c71-a882-756183d25e4f', 'square', 'parts', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":2}', NULL, false, '01a2d246-aebc-748c-997b-a823d05559b7', 1767614400000000, 1767614400000000, 161, '4', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-af88-70bf-9caf-5bb33d7ce1c3', 'index', 'items', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"words":"read"}', NULL, false, '01a2d246-af8e-7f84-b499-769bd77d301b', 1767614400000000, 1767614400000000, 432, '"READ"', NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-af73-72c3-a263-59b301f012c2', 'index', 'items', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"words":"rated"}', NULL, false, '01a2d246-af8e-7f84-b499-769bd77d301b', 1767614400000000, 1767614400000000, 432, '"RATED"', NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-af89-7d9e-92b3-f5c3c62e2c71', 'greet', 'greetings', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"name":"Ada"}', NULL, false, '01a2d246-af8e-7f84-b499-769bd77d301b', 1767614400000000, 1767614400000000, 360, '"Ada"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-b0ff-7cb6-8b72-3c1fdb83b8ed', 'receipt', 'stage', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{}', NULL, false, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 1767614400000000, 96, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-b101-7577-a4a3-e3c52d357ad9', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":0}', NULL, false, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 1767614400000000, 102, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-b102-706c-a429-dfdc270ebc71', 'ticket', 'tickets', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":-1}', NULL, false, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 1767614400000000, 459, NULL, 'sold out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-b102-798a-9ab6-601c367cc0ba', 'ticket', 'tickets', 'cancelled', 0, 1767614400000000, 1767614400000000, 0, 0, 5, '{"number":1}', NULL, false, NULL, NULL, 1767614400000000, NULL, NULL, 'dependency 01a2d246-b102-706c-a429-dfdc270ebc71 failed: sold out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '01a2d246-b102-706c-a429-dfdc270ebc71');
INSERT INTO released.rota_history VALUES ('01a2d246-b11c-75a2-ac48-9cb649132e79', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":3}', 'daily', false, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 1767614400000000, 105, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-b14e-744f-931f-d99ae7fc145d', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":4}', NULL, false, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 1767614400000000, 173, NULL, NULL, NULL, '{"rota.user":"ada"}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-b180-70ec-8744-e9c62f75292e', 'sell', 'sales', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"agent":"acme"}', NULL, false, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 1767614400000000, 131, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-b183-7635-beb3-31cb2a8442b1', 'sell', 'sales', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"agent":"other"}', NULL, false, '01a2d246-b198-7826-824f-5dcb90864037', 1767614400000000, 1767614400000000, 162, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2d246-b3cc-7cb4-818f-08c9cc0ebc52', 'reserve', 'desk', 'cancelled', 0, 1767614700000000, 1767614400000000, 0, 0, 5, '{"title":"Ulysses"}', NULL, false, NULL, NULL, 1767614400000000, NULL, NULL, 'cancelled', NULL, '{"rota.user":"ada"}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac4c-7c19-9e9d-50970c9f08a2', 'gather_too_late', 'default', '{}', 0, 1767614700000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 787, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac32-7023-bee9-87d43a4cfdc7', 'sleep', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 773, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 'nested', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 838, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-acf0-7cf5-8bc5-d2628b8e578d', 'square', 'parts', '{"n":3}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 776, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ad1f-78f9-9be9-21ee93e2e456', 'square', 'later', '{"n":4}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 781, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac6a-782f-a5b7-294187fcb80a', 'stream', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 845, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac44-79d1-95a8-df1d5556c885', 'gather_in_time', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 782, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ad36-7d87-bae6-6853204a739d', 'square', 'unserved', '{"n":5}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 786, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac59-7f64-9f63-49f6a01b265b', 'caught', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 811, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac5b-7bfa-89b9-e26112d00b66', 'concurrent', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 818, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 'threads', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 828, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 'signal', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 876, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac41-7a1e-88f7-4e5aeb8c4b1d', 'gather', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 777, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac50-72fa-bd31-2e68f6f694a6', 'gather_failed', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 855, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-af84-72cc-bb9f-6227efdb42fb', 'index', 'items', '{"words":"retried"}', 0, 1767614430000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 0, 0, NULL, NULL, false, 'busy', NULL, NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 899, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 'race', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 882, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b001-74b0-a90b-037485acb9f4', 'paid', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 925, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-afe8-7f0f-b1f7-754a3333d7d8', 'index', 'items', '{"words":"pending"}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["3e7f1015aad5ce045b771d14b3d9267d",3,60000000]}', NULL, NULL, NULL, NULL, 1, 1767614460000000, NULL, NULL, NULL, NULL, 916, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-afd3-7f0b-b918-47a2fc326f94', 'index', 'items', '{"words":"waits"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 909, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-afd4-7f22-a811-6301957f5dc2', 'index', 'items', '{"words":"waits too"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 910, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-afd7-769c-8c79-8cb5417979c2', 'index', 'items', '{"words":"full"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 911, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-afdf-7765-8fe6-1c0cf4a920ff', 'index', 'items', '{"words":"fuller"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 912, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-afe1-74c7-ac2d-455c4a3e9f4c', 'index', 'items', '{"words":"fullest"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 913, NULL, NULL, NULL, NULL, true, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-afe2-7387-8965-1c1984a86874', 'index', 'items', '{"words":"delayed"}', 0, 1767618060000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["4e732ddd976fb896d534e322c2930b2a",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 914, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b008-7d8f-a20e-502557f4718a', 'declined_unread', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 936, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-afe8-7028-bace-b874dcdfe2d6', 'greet', 'greetings', '{"name":"Grace"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 915, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b0b1-7342-827a-0792aa783ef4', 'crash', 'crashes', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 2, 0, 0, NULL, NULL, false, 'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 948, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b007-7c0d-ac41-ba42c0b5c9db', 'declined', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 930, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b0eb-764b-b0a6-22d8a0b4ec68', 'tour', 'stage', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 972, NULL, NULL, NULL, NULL, NULL, 0, 2, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b0f9-71ad-905a-0cb0e5f182bc', 'season', 'stage', '{"number":2}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 989, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'chat', 'stage', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1029, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b173-7a56-9c1a-dde14b31ea41', 'seat', 'seats', '{"guests":"rude"}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, 'a guest is rude', NULL, NULL, NULL, '{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1015, NULL, NULL, NULL, NULL, NULL, 0, NULL, 1);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b180-7f20-967b-26c4cb106f30', 'sell', 'sales', '{"agent":"acme"}', 0, 1767614400000000, 'held', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, 'sales', '"acme"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1020, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'auction', 'stalls', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1067, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b184-7cdc-b5bb-ff08a76b41fa', 'sell', 'sales', '{"agent":"other"}', 0, 1767614400000000, 'held', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, 'sales', '"other"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1024, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b177-780a-97b1-67945aa4bb92', 'seat', 'seats', '{"guests":"polite"}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, 'a guest is rude', NULL, NULL, NULL, '{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1014, NULL, NULL, NULL, NULL, NULL, 0, NULL, 1);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b3ef-7ab5-af90-b82d035848a4', 'reserve', 'desk', '{"title":"Walden"}', 0, 1767614700000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.user":"ada"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1074, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b41a-7939-bef4-45ab3eb149a2', 'reserve', 'desk', '{"title":"Ivanhoe"}', 0, 1767614700000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.user":"bob"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1075, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b343-7f67-b2fa-6e6bac3fe044', 'deliver', 'stalls', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, 'ring', NULL, NULL, NULL, '{"rota.metadata":{"customer":"acme"}}', NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1056, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'cart', 'stalls', '{"label":"tea"}', 0, 1767614400000000, 'queued', 5, 'ada', false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1064, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b3ad-7bd7-b484-01d35fcd7b3f', 'catalogue', 'desk', '{"title":"Emma"}', 0, 1767615000000000, 'scheduled', 5, 'all', true, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, 0, 1767615300000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1071, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2d246-b3bc-72dc-aab3-d3bf90d149c3', 'lend', 'desk', '{"title":"Emma"}', 0, 1767614400000000, 'queued', 5, 'loan:Emma', false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1072, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_key_sizes VALUES ('sales', '"acme"', '1/m');
INSERT INTO released.rota_keys VALUES ('ticket', 'forever', '01a2d246-b10c-7e19-a50d-a43cefa2c981', 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('ticket', 'daily', '01a2d246-b11c-75a2-ac48-9cb649132e79', 1767614400000000, 1767700800000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'c8fcb89bfb67444afd4df529c2b46282', '01a2d246-b14e-744f-931f-d99ae7fc145d', 1767614400000000, 1767700800000000, '2699fe8a6c91e605111a15ced0fa3c5c', '["01a2d246-b14e-744f-931f-d99ae7fc145d"]');
INSERT INTO released.rota_keys VALUES ('', 'message 666a09be8ffc00a4ca873fe9365d0c16b0b248f0c24089118b5ae51d4327aed5', '01a2d246-b32c-7748-beec-ee4a805d3721', 1767614400000000, 1768219200000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5', '01a2d246-b388-77ae-b334-0c3780a717d8', 1767614400000000, 1768219200000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710', '01a2d246-b392-7f6a-a9cf-2f298d19f91e', 1767614400000000, 1768219200000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660', '01a2d246-b399-740f-8b21-f211e18fd11a', 1767614400000000, 1768219200000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('lend', 'loan:Emma', '01a2d246-b3bc-72dc-aab3-d3bf90d149c3', 1767614400000000, 1767700800000000, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac32-7023-bee9-87d43a4cfdc7', 'charge', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"charge"  				 		  	 		 		 		 	  						 		  	   				 	 	 	 			 	 				     	 	  		    			  		 		 	  	  				 	 	   	 					  	  						    	', 771, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac32-7023-bee9-87d43a4cfdc7', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 772, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac41-7a1e-88f7-4e5aeb8c4b1d', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":2,"task square":0,"field n":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}', 776, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac41-7a1e-88f7-4e5aeb8c4b1d', 'squares', 2, '01a2d246-acf0-7cf5-8bc5-d2628b8e578d', false, true, 'open', NULL, NULL, NULL, NULL, 776, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac44-79d1-95a8-df1d5556c885', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767618000000000}', 780, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac44-79d1-95a8-df1d5556c885', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"field n":0,"99P3OI9f.0":0}', 781, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac44-79d1-95a8-df1d5556c885', 'squares', 1, '01a2d246-ad1f-78f9-9be9-21ee93e2e456', false, true, 'open', NULL, NULL, NULL, NULL, 781, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac4c-7c19-9e9d-50970c9f08a2', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767614700000000}', 785, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac4c-7c19-9e9d-50970c9f08a2', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"field n":0,"4j__WFPn.0":0}', 786, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac4c-7c19-9e9d-50970c9f08a2', 'squares', 1, '01a2d246-ad36-7d87-bae6-6853204a739d', false, true, 'open', NULL, NULL, NULL, NULL, 786, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac50-72fa-bd31-2e68f6f694a6', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":1,"task square":0,"field n":0,"WwS1I_-H.0":0}', 790, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 'draft', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"draft"	 	 	 		 			 				 	  		   	 				 		 	 			 	  			   		 	  	  				   		   			      				 			 				  	 	  		  		    		  	  		  	  	  ', 794, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 'firstexpects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"int","shape":{"kind":"int"}}', 795, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 'firstsignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 796, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 800, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 'approvesignal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":253370764800000000}', 801, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 'rejectsignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 802, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac59-7f64-9f63-49f6a01b265b', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]},"text":["same",null],"representation":["json","ConnectionResetError(104, ''reset'')"]}]},"seconds":0.0028398279999919396,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"cae66941d9efbd404e4d88758ea67670"}', 806, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac59-7f64-9f63-49f6a01b265b', 'invoice', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"invoice" 						 			      		  		 		 	 	 		 	 	   	 	   	 				 									 			  				  			 	 	 	   				 							 					   		        				      	', 807, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac59-7f64-9f63-49f6a01b265b', 'notifyerror0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"classes":[["builtins","ExceptionGroup"],["builtins","BaseExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]],"text":["same",null],"representation":["json","KeyError(''mail'')"]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]],"text":["same",null],"representation":["json","TimeoutError(''sms'')"]}]]]],"attributes":{"message":["json","both"]},"seconds":0.00802236900005937,"text":["same",null],"representation":["json","ExceptionGroup(''both'', [KeyError(''mail''), TimeoutError(''sms'')])"],"arguments":"cae66941d9efbd404e4d88758ea67670"}', 808, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac59-7f64-9f63-49f6a01b265b', 'call', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"call"  		 		 			 	  		 		 				  		      	 						 								 		    		   	  	       	   	 					     			      	    	  					  				   		  		', 809, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac59-7f64-9f63-49f6a01b265b', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 810, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5b-7bfa-89b9-e26112d00b66', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0,"began":{"slow\u001fbegan\u001f0":null}}', 814, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5b-7bfa-89b9-e26112d00b66', 'fast', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"fast" 		 							 		   	 	 	     	  			 	  	  		    		   	     		  		  	 			   					  		  		   	 	 		  		 	       				  	  		  	 		 	 ', 815, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5b-7bfa-89b9-e26112d00b66', 'slow', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"slow"     			 	 		   			 	 	 		 	 		  				     					 			 		   		   		   				 		   	    	 				 		 	   	 	  		  		 	  	 			  			   	 		', 816, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5b-7bfa-89b9-e26112d00b66', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 817, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 821, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 'page 1', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"page 1"  		 	  			    	   		  		  		 	  	 	  	 			  		  	 	 	  		 					 	   		  	 	  	  					 	 		 	 		        		  	 			  		 	 	  	  		', 822, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 'seen1', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"seconds":0.0,"began":{"page 2\u001fbegan\u001f0":"page 1"}}', 823, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 'page 2', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"page 2"	 			 	 		   		  		 			 		   	  		 			   	   	 		 		 		  		       	  	 	 	 	  	 						 			 			  		 			  	  	      	  				  		 	 ', 824, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 'seen2', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"seconds":0.0,"began":{"page 3\u001fbegan\u001f0":"page 2"}}', 825, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 'page 3', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '"page 3"	  	 			    	 	 		 	 	  	     		   	   		 	 			   	 		  	 			  		     		  	      		 	    		 			  	   								 	 	 	 	    						 ', 826, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac5c-7afa-8fb3-2129805b9826', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 7, NULL, '{"until":1767615000000000}', 827, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"inside":{"pick\u001ferror\u001f0":"finished\u001ferror\u001f0"}}', 831, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 'pick', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"pick"   		 		 	 	 	 	   	 			    		 	   	  			 	   	  			   	 	 		 	  	 		   		  	   		 	 		  	 			      		 			  	 					     		   	  ', 832, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 'finished', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"pick"		  	 	 			  		  		 	  	 	     			 		  				 					 				 	 	       	  			  	  		 		   	    			 	 		   			 	 	  		  			 		  			    ', 833, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 'seen1', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"inside":{"pack\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}', 834, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac6a-782f-a5b7-294187fcb80a', 'wordsstream0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",115,"tea",1]', 841, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac41-7a1e-88f7-4e5aeb8c4b1d', 'squares', 1, '01a2d246-acf0-7c71-a882-756183d25e4f', false, true, 'counted', 'succeeded', NULL, NULL, '4', 865, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 'pack', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '"pack" 			 			 		  	 	   	 			    						 		  		 					     		  	   						 	   		   	 	 	   			  	     		    						  					    	 			 			 ', 835, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 'seen2', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '{"inside":{"cool off\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}', 836, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac69-73ef-a1f5-1e8c353d7f3b', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 7, NULL, '{"until":1767615000000000}', 837, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac6a-782f-a5b7-294187fcb80a', 'begin', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"tea is"				 	    					   		   	  			  		  		 	    	   	  	    	  	     		       		  	  	 		 		   	 					  			 	 						 	 	  	     	 			', 842, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac6a-782f-a5b7-294187fcb80a', 'goexpects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 843, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac6a-782f-a5b7-294187fcb80a', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 844, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac50-72fa-bd31-2e68f6f694a6', 'squares', 1, '01a2d246-ad4d-7c25-ae70-e58ef1b1a965', false, true, 'counted', 'failed', NULL, 'negative', NULL, 848, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac50-72fa-bd31-2e68f6f694a6', 'squareserror0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2d246-ad4d-7c25-ae70-e58ef1b1a965 failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2d246-ad4d-7c25-ae70-e58ef1b1a965 failed: negative"]],"seconds":0.008738201000028312,"text":["same",null],"representation":["json","GatherFailed(\"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2d246-ad4d-7c25-ae70-e58ef1b1a965 failed: negative\")"],"outcomes":{"1":["failed","negative"]}}', 852, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac50-72fa-bd31-2e68f6f694a6', 'refund', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"refund" 	  		  		   	  	 	  	 	 				 		  	  	 			       					 	  	 			  			 	      	  	 	  		 	 	 	 		 	 	 		  				  			      					 	  ', 853, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac50-72fa-bd31-2e68f6f694a6', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 854, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 'firstsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '1', 870, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 'rejectsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"too dear"', 871, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767618000000000}', 875, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 880, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 'seenapprovesignal00', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '{}', 881, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-afe8-7f0f-b1f7-754a3333d7d8', '', 1, '01a2d246-afe8-7028-bace-b874dcdfe2d6', true, false, 'open', NULL, NULL, NULL, NULL, 916, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b001-74b0-a90b-037485acb9f4', 'pay', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, 'null	 	 	    		 			  	  			    			 				    				  		  			 		   	 	 		 		 	   	   	      									  			 	 			 			 	 		      					 	   ', 923, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b001-74b0-a90b-037485acb9f4', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 924, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b007-7c0d-ac41-ba42c0b5c9db', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.013347258000067086,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}', 928, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b007-7c0d-ac41-ba42c0b5c9db', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 929, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b008-7d8f-a20e-502557f4718a', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 933, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b008-7d8f-a20e-502557f4718a', 'payseen0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"error":{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.007917662999943786,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}}', 934, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b008-7d8f-a20e-502557f4718a', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":1767615000000000}', 935, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'postedlineevent-1', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 967, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'line #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":253370764800000000,"message":1}', 975, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'line #1signal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"read"', 967, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'line #2signal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000,"message":1}', 978, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f9-71ad-905a-0cb0e5f182bc', 'play', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"play 2"  	       			 		  				   	 				      	  	   	  		     		    		   	   	 		 		    	 	  	 		 		 	 			 	  			    	 		     	 		 	  	 ', 987, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f9-71ad-905a-0cb0e5f182bc', 'break', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 988, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'postedline', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 967, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'postedlineevent-2', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1029, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'lineinbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"unread"', 1029, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'posteditemtea', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '["message 666a09be8ffc00a4ca873fe9365d0c16b0b248f0c24089118b5ae51d4327aed5","01a2d246-b32c-7748-beec-ee4a805d3721"]', 1034, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'item #1signal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"tea"', 1034, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'posteditem', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1034, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac6a-782f-a5b7-294187fcb80a', 'wordsstream0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",229,"is",1]', 841, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac57-7b8f-b734-a8c4bf518786', 'goexpects0', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"name":"str","shape":{"kind":"str"}}', 874, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-ac58-7f7f-b773-c2dee60bfce3', 'rejectseen0', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"waits":true}', 879, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b0eb-764b-b0a6-22d8a0b4ec68', 'travel', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767615000000000}', 971, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b0f1-7015-90ce-13ae671d3f1d', 'line #2expects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 977, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b102-798a-9ab6-601c367cc0ba', '', 1, '01a2d246-b102-706c-a429-dfdc270ebc71', true, false, 'counted', 'failed', NULL, 'sold out', NULL, 998, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'item #2expects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 1044, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'any(cancel, open) #1signal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"open"', 1050, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'any(ask, bid, close) #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"any":["ask","bid","close"],"until":253370764800000000}', 1051, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'opensignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, 'null', 1037, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'item #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":253370764800000000,"message":1}', 1042, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'item #2signal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000,"message":1}', 1045, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'any(cancel, open) #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"any":["cancel","open"],"until":253370764800000000}', 1049, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b343-7f67-b2fa-6e6bac3fe044', 'ringattempt0rejected0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"number":1,"max_attempts":2,"summary":"ConnectionError: ring","until":1767615000000000,"failure":{"type":"ConnectionError","message":"ring","trace":""}}', 1055, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'posteditemmilk', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '["message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5","01a2d246-b388-77ae-b334-0c3780a717d8"]', 1062, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'itemenvelope0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '{"job":{"id":"01a2d246-b388-77ae-b334-0c3780a717d8","task":"cart","queue":"stalls","args":"{\"label\":\"milk\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"milk\"","posted":"\u001fposted\u001fitem\u001emilk","id_key":"message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5"}', 1062, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'iteminbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"milk"', 1062, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'posteditemjam', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '["message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710","01a2d246-b392-7f6a-a9cf-2f298d19f91e"]', 1063, 1767614400000002);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'itemenvelope0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '{"job":{"id":"01a2d246-b392-7f6a-a9cf-2f298d19f91e","task":"cart","queue":"stalls","args":"{\"label\":\"jam\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"jam\"","posted":"\u001fposted\u001fitem\u001ejam","id_key":"message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710"}', 1063, 1767614400000002);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'iteminbox0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"jam"', 1063, 1767614400000002);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'posteditembread', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '["message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660","01a2d246-b399-740f-8b21-f211e18fd11a"]', 1064, 1767614400000003);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'itemenvelope0', 3, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '{"job":{"id":"01a2d246-b399-740f-8b21-f211e18fd11a","task":"cart","queue":"stalls","args":"{\"label\":\"bread\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"bread\"","posted":"\u001fposted\u001fitem\u001ebread","id_key":"message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660"}', 1064, 1767614400000003);
INSERT INTO released.rota_links VALUES ('01a2d246-b32c-7748-beec-ee4a805d3721', 'iteminbox0', 3, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"bread"', 1064, 1767614400000003);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'postedbid', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1065, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'bidinbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '1', 1065, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'closesignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, 'null', 1066, 1767614400000002);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'postedask', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1067, NULL);
INSERT INTO released.rota_links VALUES ('01a2d246-b340-7391-b6b7-565e0f9583e6', 'askinbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '2', 1067, 1767614400000003);
INSERT INTO released.rota_logs VALUES ('01a2d246-af73-72c3-a263-59b301f012c2', 1, 1, '[[0,0,"","","{\"leader\":\"01a2d246-af88-70bf-9caf-5bb33d7ce1c3\",\"claim\":1,\"size\":3}"]]');
INSERT INTO released.rota_logs VALUES ('01a2d246-af88-70bf-9caf-5bb33d7ce1c3', 1, 1, '[[0,0,"","","{\"leader\":\"01a2d246-af88-70bf-9caf-5bb33d7ce1c3\",\"claim\":1,\"size\":3,\"items\":[\"01a2d246-af73-72c3-a263-59b301f012c2\",\"01a2d246-af84-72cc-bb9f-6227efdb42fb\",\"01a2d246-af88-70bf-9caf-5bb33d7ce1c3\"]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2d246-af84-72cc-bb9f-6227efdb42fb', 1, 1, '[[0,0,"","","{\"leader\":\"01a2d246-af88-70bf-9caf-5bb33d7ce1c3\",\"claim\":1,\"size\":3,\"items\":[\"01a2d246-af73-72c3-a263-59b301f012c2\",\"01a2d246-af84-72cc-bb9f-6227efdb42fb\",\"01a2d246-af88-70bf-9caf-5bb33d7ce1c3\"],\"source\":[\"01a2d246-af84-72cc-bb9f-6227efdb42fb\",1]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2d246-af89-7d9e-92b3-f5c3c62e2c71', 1, 1, '[[1,1798824177597227,"INFO","stdout","hello, Ada"]]');
INSERT INTO released.rota_logs VALUES ('01a2d246-b177-780a-97b1-67945aa4bb92', 1, 1, '[[0,0,"","","{\"leader\":\"01a2d246-b177-780a-97b1-67945aa4bb92\",\"claim\":1,\"size\":2,\"items\":[\"01a2d246-b173-7a56-9c1a-dde14b31ea41\",\"01a2d246-b177-780a-97b1-67945aa4bb92\"],\"source\":[\"01a2d246-b177-780a-97b1-67945aa4bb92\",1]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2d246-b173-7a56-9c1a-dde14b31ea41', 1, 1, '[[0,0,"","","{\"leader\":\"01a2d246-b177-780a-97b1-67945aa4bb92\",\"claim\":1,\"size\":2,\"items\":[\"01a2d246-b173-7a56-9c1a-dde14b31ea41\",\"01a2d246-b177-780a-97b1-67945aa4bb92\"],\"source\":[\"01a2d246-b177-780a-97b1-67945aa4bb92\",1]}"]]');
INSERT INTO released.rota_metrics VALUES ('version', 0, '[1767614400000000,"01a2d246-ae98-70dd-9104-91903ee06538"]');
INSERT INTO released.rota_metrics VALUES ('index', 0, '{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"15":1},14890,14890,14890],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"19":1},38719,38719,38719],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"19":1},40698,40698,40698],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"15":1,"16":1},30567,10751,19816],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"17":1},20622,20622,20622],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"15":1},13286,13286,13286],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"18":1},32710,32710,32710],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"16":1},16545,16545,16545],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"15":1},10465,10465,10465],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"17":1},21999,21999,21999],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"5":1},398,398,398],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"18":1},25933,25933,25933],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"19":1},43440,43440,43440],[{"0":1},0,0,0],0,0,0,0]]],"writers":{}}');
INSERT INTO released.rota_metrics VALUES ('[60]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"15":4,"19":3,"16":2,"17":2,"18":2,"5":1},310272,398,43440],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"15":4,"19":3,"16":2,"17":2,"18":2,"5":1},310272,398,43440],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"15":4,"19":3,"16":2,"17":2,"18":2,"5":1},310272,398,43440],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"15":4,"19":3,"16":2,"17":2,"18":2,"5":1},310272,398,43440],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},14890,14890,14890],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},14890,14890,14890],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},38719,38719,38719],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},38719,38719,38719],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},40698,40698,40698],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},40698,40698,40698],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"15":1,"16":1},30567,10751,19816],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"15":1,"16":1},30567,10751,19816],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},20622,20622,20622],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},20622,20622,20622],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},13286,13286,13286],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},13286,13286,13286],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},32710,32710,32710],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},32710,32710,32710],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"16":1},16545,16545,16545],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"16":1},16545,16545,16545],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},10465,10465,10465],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},10465,10465,10465],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},21999,21999,21999],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},21999,21999,21999],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"5":1},398,398,398],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"5":1},398,398,398],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},25933,25933,25933],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},25933,25933,25933],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},43440,43440,43440],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},43440,43440,43440],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('pending', 73807851148727, '["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"2":1},161,161,161],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 255869487612734, '["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"18":1},26267,26267,26267],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"20":1},62894,62894,62894],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 242662103820597, '["",1,[[1767614400000000,"items","index",[2,0,1,0,0,0,0,[{"5":3},1296,432,432],[{"0":3},0,0,0],1,3,0,1767614400999999]],[1767614400000000,"greetings","greet",[1,0,0,0,0,0,0,[{"5":1},360,360,360],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 264310301500558, '["",1,[[1767614400000000,"strict","paid",[0,0,0,1,0,0,0,[{"15":1},11835,11835,11835],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined",[0,0,0,1,0,0,0,[{"17":1},21544,21544,21544],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined_unread",[0,0,0,1,0,0,0,[{"20":1},59467,59467,59467],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('[60,"unserved"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"unserved"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('streaks', 277584697364978, '{"task":"sleep","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 98076105563875, '{"task":"gather","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 9304380238899, '{"task":"gather_in_time","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 51314609666327, '{"task":"gather_too_late","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 179136307715373, '{"task":"gather_failed","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 41326717372757, '{"task":"signal","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 140062656106262, '{"task":"race","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 166455903702372, '{"task":"caught","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 237426613162921, '{"task":"concurrent","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 158554288103712, '{"task":"threads","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 138671184401630, '{"task":"nested","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 242745925663291, '{"task":"stream","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 160560715219841, '{"task":"square","queue":"default","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999,"failures":[{"id":"01a2d246-ad4d-7c25-ae70-e58ef1b1a965","at":1767614400000000,"error_type":"rota.signals.Abandon","schedule":null}]}');
INSERT INTO released.rota_metrics VALUES ('streaks', 254398765078658, '{"task":"index","queue":"items","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO released.rota_metrics VALUES ('streaks', 94076352004193, '{"task":"greet","queue":"greetings","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO released.rota_metrics VALUES ('audit', 1767614400000000, '{"at":1767614400000000,"user":"ops","source":"cli","action":"edit","description":"changed 1 job","jobs":1,"ids":["01a2d246-afe8-7028-bace-b874dcdfe2d6"]}');
INSERT INTO released.rota_metrics VALUES ('audit-jobs-22', 1767614400000000, '["b874dcdfe2d6"]');
INSERT INTO released.rota_metrics VALUES ('streaks', 155470001519568, '{"task":"paid","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 213128666699181, '{"task":"declined","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 32566040325504, '{"task":"declined_unread","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 32498833646204, '{"task":"tour","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 116601040869427, '{"task":"chat","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 129563654122822, '{"task":"season","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 123591017512291, '{"task":"receipt","queue":"stage","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO released.rota_metrics VALUES ('streaks', 280772201784092, '{"task":"ticket","queue":"tickets","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999,"failures":[{"id":"01a2d246-b102-706c-a429-dfdc270ebc71","at":1767614400000000,"error_type":"rota.signals.Abandon","schedule":null}]}');
INSERT INTO released.rota_metrics VALUES ('streaks', 184609776112529, '{"task":"seat","queue":"seats","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 91017646361798, '{"task":"sell","queue":"sales","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO released.rota_metrics VALUES ('streaks-version', 0, '01a2d246-b382-7f8d-b6dc-8ac4388e8718');
INSERT INTO released.rota_metrics VALUES ('streaks', 262078370234392, '{"task":"cart","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 206644429313094, '{"task":"auction","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 162305125990827, '{"task":"deliver","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('pending', 247069002092141, '["",1,[[1767614400000000,"stage","tour",[0,0,0,1,0,0,0,[{"16":1},16091,16091,16091],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","chat",[0,0,0,1,0,0,0,[{"20":1},51481,51481,51481],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","season",[0,0,0,2,0,0,0,[{"15":1,"18":1},43475,12522,30953],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"stage","receipt",[1,0,0,0,0,0,0,[{"0":1},96,96,96],[{"0":1},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"tickets","ticket",[4,1,0,0,0,0,0,[{"0":1,"1":2,"2":1,"5":1},932,93,459],[{"0":5},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"seats","seat",[0,0,2,0,0,0,0,[{"5":2},734,367,367],[{"0":2},0,0,0],1,2,0,0]],[1767614400000000,"sales","sell",[2,0,0,0,0,0,0,[{"1":1,"2":1},293,131,162],[{"0":2},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 118171833795374, '["",1,[[1767614400000000,"stalls","cart",[0,0,0,1,0,0,0,[{"15":1},11885,11885,11885],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stalls","auction",[0,0,0,1,0,0,0,[{"15":1},10623,10623,10623],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stalls","deliver",[0,0,1,0,0,0,0,[{"12":1},4156,4156,4156],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO released.rota_migrations VALUES (1, '0001_tables', 1798824176401515, 2);
INSERT INTO released.rota_migrations VALUES (2, '0002_limits', 1798824176419360, 2);
INSERT INTO released.rota_migrations VALUES (3, '0003_queues', 1798824176423384, 2);
INSERT INTO released.rota_migrations VALUES (4, '0004_context', 1798824176424467, 2);
INSERT INTO released.rota_migrations VALUES (5, '0005_trouble', 1798824176424967, 2);
INSERT INTO released.rota_migrations VALUES (6, '0006_needs', 1798824176425657, 2);
INSERT INTO released.rota_migrations VALUES (7, '0007_places', 1798824176439894, 2);
INSERT INTO released.rota_migrations VALUES (8, '0008_tallies', 1798824176443379, 2);
INSERT INTO released.rota_migrations VALUES (9, '0009_worker_limits', 1798824176447395, 2);
INSERT INTO released.rota_migrations VALUES (10, '0010_schedules', 1798824176450230, 2);
INSERT INTO released.rota_migrations VALUES (11, '0011_space_for_claims', 1798824176450964, 2);
INSERT INTO released.rota_migrations VALUES (12, '0012_history', 1798824176457091, 2);
INSERT INTO released.rota_migrations VALUES (13, '0013_finished_counts', 1798824176476387, 2);
INSERT INTO released.rota_migrations VALUES (14, '0014_expiry_and_debounce', 1798824176479968, 2);
INSERT INTO released.rota_migrations VALUES (15, '0015_wakeups', 1798824176480432, 2);
INSERT INTO released.rota_migrations VALUES (16, '0016_workflows', 1798824176503357, 2);
INSERT INTO released.rota_migrations VALUES (17, '0017_starts', 1798824176504747, 2);
INSERT INTO released.rota_migrations VALUES (18, '0018_counter_search_path', 1798824176507351, 2);
INSERT INTO released.rota_migrations VALUES (19, '0019_watches', 1798824176517492, 2);
INSERT INTO released.rota_migrations VALUES (20, '0020_enqueue_function', 1798824176525001, 2);
INSERT INTO released.rota_migrations VALUES (21, '0021_changed_by', 1798824176539354, 2);
INSERT INTO released.rota_migrations VALUES (22, '0022_stored_schedules', 1798824176547338, 2);
INSERT INTO released.rota_migrations VALUES (23, '0023_declared_at_most_once', 1798824176548299, 2);
INSERT INTO released.rota_migrations VALUES (24, '0024_signals', 1798824176556336, 2);
INSERT INTO released.rota_migrations VALUES (25, '0025_sharing', 1798824176567389, 2);
INSERT INTO released.rota_migrations VALUES (26, '0026_any_locale', 1798824176569602, 2);
INSERT INTO released.rota_migrations VALUES (27, '0027_job_logs', 1798824176577214, 2);
INSERT INTO released.rota_migrations VALUES (28, '0028_fleets', 1798824176591387, 2);
INSERT INTO released.rota_migrations VALUES (29, '0029_batches', 1798824176593908, 2);
INSERT INTO released.rota_migrations VALUES (30, '0030_losses', 1798824176594883, 2);
INSERT INTO released.rota_migrations VALUES (31, '0031_permit_ids', 1798824176600497, 2);
INSERT INTO released.rota_migrations VALUES (32, '0032_versions', 1798824176604605, 2);
INSERT INTO released.rota_migrations VALUES (33, '0033_lasting_keys', 1798824176623362, 2);
INSERT INTO released.rota_migrations VALUES (34, '0034_key_sizes_and_retention', 1798824176636982, 2);
INSERT INTO released.rota_migrations VALUES (35, '0035_worker_requests', 1798824176638163, 2);
INSERT INTO released.rota_migrations VALUES (36, '0036_arrivals', 1798824176638640, 2);
INSERT INTO released.rota_migrations VALUES (37, '0037_envelopes', 1798824176639573, 2);
INSERT INTO released.rota_migrations VALUES (38, '0038_owners', 1798824176648116, 37);
INSERT INTO released.rota_queues VALUES ('all queues', 1767614400000000, NULL, '');
INSERT INTO released.rota_rooms VALUES ('sales', '"acme"', 1767614400000000, 1767618060000000, NULL, 1767614460000000, 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_rooms VALUES ('sales', '"other"', 1767614400000000, 1767621600000000, NULL, 1767618000000000, 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_stored_schedules VALUES ('digest', 'default', 1767615300000000, 'ac0233b757906ea7', '{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"queue\":\"digests\"}","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"ac0233b757906ea7","inherited":["queue","max_attempts","expires","fair"]}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'bounded', 1767729600000000, '45b8f8492a056f0b', '{"state":{"task":"show","name":"bounded","cron":"0 20 * * * from 2026-01-06T12:00:00+00:00 until 2026-01-08T12:00:00+00:00","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767729600000000,"keep_until":1768334400000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"bounded\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"45b8f8492a056f0b","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'zoned', 1774699200000000, 'e9533f749b715227', '{"state":{"task":"show","name":"zoned","cron":"@every 1d in Europe/Berlin from 2026-03-28T12:00:00+00:00","zone":"Europe/Berlin","worker":"","settled_at":1767614400000000,"next_at":1774699200000000,"keep_until":1775304000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"zoned\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"e9533f749b715227","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'once', 1767643200000000, '729771b3c9d9caf0', '{"state":{"task":"show","name":"once","cron":"0 20 * * *","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767643200000000,"keep_until":1768248000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"once\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"once","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":253370764800000000,"request":null},"catch_up":3600000000,"revision":"729771b3c9d9caf0","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO released.rota_tasks VALUES ('auction', 'stalls', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('cart', 'stalls', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('catalogue', 'desk', 0, 5, NULL, false, NULL, '{"key":"all","replace":true,"delay":600000000,"max_delay":900000000}');
INSERT INTO released.rota_tasks VALUES ('caught', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('chat', 'stage', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('concurrent', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('crash', 'crashes', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('declined', 'strict', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('declined_unread', 'strict', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('deliver', 'stalls', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('digest', 'digests', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('gather', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('gather_failed', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('gather_in_time', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('gather_too_late', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('greet', 'greetings', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('index', 'items', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('lend', 'desk', 0, 5, NULL, false, NULL, '{"computes_key":true,"key_for":86400000000}');
INSERT INTO released.rota_tasks VALUES ('nested', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('paid', 'strict', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('race', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('receipt', 'stage', 0, 5, NULL, false, '{"succeeded":7776000000000}', NULL);
INSERT INTO released.rota_tasks VALUES ('reserve', 'desk', 0, 5, NULL, false, NULL, '{"delay":300000000}');
INSERT INTO released.rota_tasks VALUES ('season', 'stage', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('seat', 'seats', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('sell', 'sales', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('show', 'shows', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('signal', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('sleep', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('square', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('stream', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('threads', 'default', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('ticket', 'tickets', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_tasks VALUES ('tour', 'stage', 0, 5, NULL, false, NULL, NULL);
INSERT INTO released.rota_workers VALUES ('00000000-0000-0000-0000-000000000004', 'clerk', 'host', 8, '["attic"]', '[]', 4, 3600000000, '0.5.0', 1767614400000000, 1767618000000000, false, NULL, NULL, 38, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, false, '{"attic":2}', 'head');
INSERT INTO released.rota_workers VALUES ('00000000-0000-0000-0000-000000000003', 'porter', 'host', 7, '["gate"]', '[]', 1, 3600000000, '0.4.0', 1767614400000000, 1767618000000000, false, NULL, NULL, 38, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, true, 'stop', true, NULL, NULL);
ALTER TABLE ONLY released.rota_attempts
    ADD CONSTRAINT rota_attempts_pkey PRIMARY KEY (job, claim);
ALTER TABLE ONLY released.rota_history
    ADD CONSTRAINT rota_history_pkey PRIMARY KEY (id);
ALTER TABLE ONLY released.rota_jobs
    ADD CONSTRAINT rota_jobs_pkey PRIMARY KEY (id);
ALTER TABLE ONLY released.rota_key_sizes
    ADD CONSTRAINT rota_key_sizes_pkey PRIMARY KEY (name, key);
ALTER TABLE ONLY released.rota_keys
    ADD CONSTRAINT rota_keys_pkey PRIMARY KEY (task, key);
ALTER TABLE ONLY released.rota_limits
    ADD CONSTRAINT rota_limits_pkey PRIMARY KEY (name);
ALTER TABLE ONLY released.rota_links
    ADD CONSTRAINT rota_links_pkey PRIMARY KEY (job, name, n);
ALTER TABLE ONLY released.rota_logs
    ADD CONSTRAINT rota_logs_pkey PRIMARY KEY (job, claim);
ALTER TABLE ONLY released.rota_metrics
    ADD CONSTRAINT rota_metrics_pkey PRIMARY KEY (series, "position");
ALTER TABLE ONLY released.rota_migrations
    ADD CONSTRAINT rota_migrations_pkey PRIMARY KEY (version);
ALTER TABLE ONLY released.rota_places
    ADD CONSTRAINT rota_places_pkey PRIMARY KEY (id);
ALTER TABLE ONLY released.rota_pruning
    ADD CONSTRAINT rota_pruning_pkey PRIMARY KEY (id);
ALTER TABLE ONLY released.rota_queues
    ADD CONSTRAINT rota_queues_pkey PRIMARY KEY (name);
ALTER TABLE ONLY released.rota_rooms
    ADD CONSTRAINT rota_rooms_pkey PRIMARY KEY (name, key);
ALTER TABLE ONLY released.rota_schedules
    ADD CONSTRAINT rota_schedules_pkey PRIMARY KEY (task, name);
ALTER TABLE released.rota_slots
    ADD CONSTRAINT rota_slots_closed CHECK (false) NOT VALID;
ALTER TABLE ONLY released.rota_stored_schedules
    ADD CONSTRAINT rota_stored_schedules_pkey PRIMARY KEY (task, name);
ALTER TABLE ONLY released.rota_tallies
    ADD CONSTRAINT rota_tallies_pkey PRIMARY KEY (name, key, worker);
ALTER TABLE ONLY released.rota_tasks
    ADD CONSTRAINT rota_tasks_pkey PRIMARY KEY (name);
ALTER TABLE ONLY released.rota_watches
    ADD CONSTRAINT rota_watches_pkey PRIMARY KEY (job, listener);
ALTER TABLE ONLY released.rota_workers
    ADD CONSTRAINT rota_workers_pkey PRIMARY KEY (id);
CREATE INDEX rota_history_cancelled ON released.rota_history USING btree (id) WHERE (state = 'cancelled'::text);
CREATE INDEX rota_history_failed ON released.rota_history USING btree (id) WHERE (state = 'failed'::text);
CREATE INDEX rota_history_finished ON released.rota_history USING btree (state, finished_at);
CREATE INDEX rota_history_halted ON released.rota_history USING btree (sequence, ticket) WHERE (halt AND (state = 'failed'::text));
CREATE INDEX rota_history_key ON released.rota_history USING btree (key, id) WHERE (key IS NOT NULL);
CREATE INDEX rota_history_owner ON released.rota_history USING btree ("left"("substring"((context COLLATE "C"), '^.*"rota[.]user":"([^"]*)"'::text), 200), id) WHERE (strpos(context, '"rota.user"'::text) > 0);
CREATE INDEX rota_jobs_changed ON released.rota_jobs USING btree (changed_by) WHERE (changed_by IS NOT NULL);
CREATE INDEX rota_jobs_expiry ON released.rota_jobs USING btree (expires_at) WHERE (expires_at IS NOT NULL);
CREATE INDEX rota_jobs_held ON released.rota_jobs USING btree (held_limit, held_key, queue, priority DESC, due, id) WHERE (state = 'held'::text);
CREATE INDEX rota_jobs_held_fair ON released.rota_jobs USING btree (held_limit, held_key, queue, priority, fair, due, id) WHERE (((state || ''::text) = 'held'::text) AND (fair IS NOT NULL));
CREATE INDEX rota_jobs_items ON released.rota_jobs USING btree (substr(context, 17, 32), due, id) WHERE (substr(context, 3, 11) = 'rota.batch"'::text);
CREATE UNIQUE INDEX rota_jobs_key ON released.rota_jobs USING btree (key, task) WHERE (key IS NOT NULL);
CREATE INDEX rota_jobs_owner ON released.rota_jobs USING btree ("left"("substring"((context COLLATE "C"), '^.*"rota[.]user":"([^"]*)"'::text), 200), id) WHERE (strpos(context, '"rota.user"'::text) > 0);
CREATE INDEX rota_jobs_ready ON released.rota_jobs USING btree (queue, priority DESC, due, id) WHERE (state = 'queued'::text);
CREATE INDEX rota_jobs_ready_fair ON released.rota_jobs USING btree (queue, priority, fair, due, id) WHERE (((state || ''::text) = 'queued'::text) AND (fair IS NOT NULL));
CREATE INDEX rota_jobs_scheduled ON released.rota_jobs USING btree (due) WHERE (state = 'scheduled'::text);
CREATE INDEX rota_jobs_sequence ON released.rota_jobs USING btree (sequence, ticket) WHERE (sequence IS NOT NULL);
CREATE INDEX rota_keys_expiry ON released.rota_keys USING btree (expires_at) WHERE (expires_at IS NOT NULL);
CREATE INDEX rota_links_changed ON released.rota_links USING btree (changed_by) WHERE ((changed_by IS NOT NULL) AND (stage = ANY (ARRAY['new'::text, 'ended'::text, 'abandoned'::text])));
CREATE INDEX rota_links_parent ON released.rota_links USING btree (parent, job) WHERE (parent IS NOT NULL);
CREATE INDEX rota_links_pending ON released.rota_links USING btree (job) WHERE (stage = ANY (ARRAY['new'::text, 'ended'::text, 'abandoned'::text]));
CREATE INDEX rota_links_steps ON released.rota_links USING btree (job, "position") WHERE ("position" IS NOT NULL);
CREATE INDEX rota_places_number ON released.rota_places USING btree (name COLLATE "C", key COLLATE "C", number);
CREATE INDEX rota_places_room ON released.rota_places USING btree (name, key);
CREATE INDEX rota_rooms_look ON released.rota_rooms USING btree (look_at) WHERE (look_at IS NOT NULL);
CREATE INDEX rota_rooms_opens ON released.rota_rooms USING btree (opens_at) WHERE (opens_at IS NOT NULL);
CREATE INDEX rota_slots_job ON released.rota_slots USING btree (job);
CREATE INDEX rota_slots_room ON released.rota_slots USING btree (name, key);
CREATE INDEX rota_stored_schedules_due ON released.rota_stored_schedules USING btree (next_at);
CREATE INDEX rota_workers_asleep ON released.rota_workers USING btree (id) WHERE asleep;
CREATE INDEX rota_workers_idle ON released.rota_workers USING btree (lease_until) WHERE asleep;
CREATE TRIGGER rota_count_delete AFTER DELETE ON released.rota_history REFERENCING OLD TABLE AS removed FOR EACH STATEMENT EXECUTE FUNCTION released.rota_count_finished();
CREATE TRIGGER rota_count_insert AFTER INSERT ON released.rota_history REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION released.rota_count_finished();
CREATE TRIGGER rota_count_truncate AFTER TRUNCATE ON released.rota_history FOR EACH STATEMENT EXECUTE FUNCTION released.rota_count_finished();
CREATE TRIGGER rota_count_update AFTER UPDATE ON released.rota_history REFERENCING OLD TABLE AS removed NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION released.rota_count_finished();
CREATE TRIGGER rota_job_changed BEFORE UPDATE OF state, queue, priority, due, expires_at ON released.rota_jobs FOR EACH ROW WHEN ((new.worker IS NULL)) EXECUTE FUNCTION released.rota_mark_changed();
CREATE TRIGGER rota_job_ended AFTER DELETE ON released.rota_jobs FOR EACH ROW WHEN ((old.awaited OR (old.waits IS NOT NULL))) EXECUTE FUNCTION released.rota_end_links();
CREATE TRIGGER rota_job_finished AFTER INSERT ON released.rota_history REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION released.rota_notify_watchers();
CREATE TRIGGER rota_link_changed BEFORE UPDATE OF stage ON released.rota_links FOR EACH ROW WHEN ((new.stage = ANY (ARRAY['new'::text, 'ended'::text, 'abandoned'::text]))) EXECUTE FUNCTION released.rota_mark_changed();
CREATE TRIGGER rota_refuse_outdated AFTER INSERT ON released.rota_workers FOR EACH ROW WHEN ((new.supports IS NULL)) EXECUTE FUNCTION released.rota_check_worker();
REVOKE ALL ON FUNCTION released.rota_count_finished() FROM PUBLIC;
