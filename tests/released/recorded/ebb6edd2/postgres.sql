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
    start constant timestamptz := coalesce(run_at, statement_timestamp() + delay, statement_timestamp());
    declared record;
    option record;
    due bigint;
    tick bigint;
    id uuid;
    idle record;
    timer_in bigint;
    lasts constant boolean := key is not null and key_until is not null and key_until <> 'finished';
    key_for constant interval := case when key_until not in ('finished', 'forever') then key_until end;
    begin
    select * into declared from ROTA_TASKS where name = ROTA_ENQUEUE.task;
    queue := coalesce(queue, declared.queue, 'default');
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
    retention text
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
    quiet boolean
)
WITH (fillfactor='20', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='200', autovacuum_vacuum_cost_delay='0');
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f06b-783d-b4fd-082e8bec1c80', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 21296, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f080-731e-bf7d-899bc2c2fb82', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 35380, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f082-7acf-9a79-5dd3a1b037f8', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 49778, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f084-7c5c-b2e2-bd544a0491fe', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 20472, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f086-7bf3-a244-b1d4a86cf380', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 14979, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 32808, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 60199, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f08c-7e8a-b0d7-b7ca49a251aa', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 28747, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f08e-7be3-9930-948c2c192d0f', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 29716, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 65257, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 25106, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f093-7d2d-9311-0358f9688e22', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 35113, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f1a4-7842-ab83-d95c015f01b5', 1, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'failed', 535, 'rota.signals.Abandon', 'negative', 'Traceback (most recent call last):
  File "/tmp/tmpgdigib6j/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f086-7bf3-a244-b1d4a86cf380', 2, 1, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 'snoozed', 26138, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 2, 1, '01a2cf94-f428-7f0c-b8b3-83bc6636fb41', 1767614400000000, 'snoozed', 20097, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 2, 1, '01a2cf94-f428-7f0c-b8b3-83bc6636fb41', 1767614400000000, 'snoozed', 52638, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f4bb-7126-9ee7-62806ac9643d', 1, 1, '01a2cf94-f4c8-70c8-89c3-bb3883fabe3d', 1767614400000000, 'again', 628, 'OSError', 'busy', 'OSError: busy', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f53d-7bec-a26c-5e3f3b2296c8', 1, 1, '01a2cf94-f544-7bf1-ad19-3c3bba80acc9', 1767614400000000, 'snoozed', 9452, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f540-7a98-854c-0fc70258dd6c', 1, 1, '01a2cf94-f544-7bf1-ad19-3c3bba80acc9', 1767614400000000, 'snoozed', 7167, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f542-7312-87a7-637dd836446c', 1, 1, '01a2cf94-f544-7bf1-ad19-3c3bba80acc9', 1767614400000000, 'snoozed', 11927, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f588-79fd-bb73-fb0872417b26', 1, 1, '00000000-0000-0000-0000-000000000001', 1767614400001000, 'lost', 1000, 'WorkerLost', 'worker lost: the lease of crashed 1 (00000000-0000-0000-0000-000000000001) ran out', '', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f588-79fd-bb73-fb0872417b26', 2, 2, '00000000-0000-0000-0000-000000000002', 1767614400002000, 'lost', 1000, 'WorkerLost', 'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out', '', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f5c2-7153-89c1-d515873eb5e5', 1, 1, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 'snoozed', 7379, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 1, 1, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 'snoozed', 16160, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f5c6-74bb-bbf3-81c8a3273557', 1, 1, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 'snoozed', 17111, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f5c6-74bb-bbf3-81c8a3273557', 2, 1, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 'snoozed', 12593, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f5c9-7dad-825b-b356779532ef', 1, 1, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 'failed', 561, 'rota.signals.Abandon', 'sold out', 'Traceback (most recent call last):
  File "/tmp/tmpgdigib6j/tests/released/theatre.py", line 53, in _ticket
    raise Abandon("sold out")
rota.signals.Abandon: sold out', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f607-76a9-b071-4532a6c551eb', 1, 1, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 'again', 461, 'ValueError', 'a guest is rude', 'Traceback (most recent call last):
  File "/tmp/tmpgdigib6j/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude', 'call_failed');
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f605-7abe-94a5-5caec5289f10', 1, 1, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 'again', 461, 'ValueError', 'a guest is rude', 'Traceback (most recent call last):
  File "/tmp/tmpgdigib6j/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude', 'call_failed');
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 1, 1, '01a2cf94-f73c-7a83-81fc-e792b3bc5b55', 1767614400000000, 'snoozed', 14543, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 1, 1, '01a2cf94-f73c-7a83-81fc-e792b3bc5b55', 1767614400000000, 'snoozed', 17984, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2cf94-f736-7ea7-94df-dcb21ea5f507', 1, 1, '01a2cf94-f73c-7a83-81fc-e792b3bc5b55', 1767614400000000, 'snoozed', 9057, NULL, NULL, NULL, NULL);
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
INSERT INTO released.rota_history VALUES ('01a2cf94-f1a4-7842-ab83-d95c015f01b5', 'square', 'default', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":-1}', NULL, false, '01a2cf94-f096-7108-a163-bc182b14779c', 1767614400000000, 1767614400000000, 535, NULL, 'negative', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f122-77b9-94ce-ade9a53f292d', 'square', 'parts', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":2}', NULL, false, '01a2cf94-f3f1-79b5-abe3-4a841cb22754', 1767614400000000, 1767614400000000, 214, '4', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f4be-7044-aaf2-13193c35c654', 'index', 'items', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"words":"read"}', NULL, false, '01a2cf94-f4c8-70c8-89c3-bb3883fabe3d', 1767614400000000, 1767614400000000, 628, '"READ"', NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f4ab-7147-8b7d-2f7cb7699123', 'index', 'items', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"words":"rated"}', NULL, false, '01a2cf94-f4c8-70c8-89c3-bb3883fabe3d', 1767614400000000, 1767614400000000, 628, '"RATED"', NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f4c0-7d25-aaa0-138ce8f7b5dc', 'greet', 'greetings', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"name":"Ada"}', NULL, false, '01a2cf94-f4c8-70c8-89c3-bb3883fabe3d', 1767614400000000, 1767614400000000, 513, '"Ada"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f5c7-78ad-be2c-ccc2fe419c5f', 'receipt', 'stage', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{}', NULL, false, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 1767614400000000, 130, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f5c9-70ef-9089-39e7e1c1da86', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":0}', NULL, false, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 1767614400000000, 156, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f5c9-7dad-825b-b356779532ef', 'ticket', 'tickets', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":-1}', NULL, false, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 1767614400000000, 561, NULL, 'sold out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f5ca-7c16-82f5-96fa45072e52', 'ticket', 'tickets', 'cancelled', 0, 1767614400000000, 1767614400000000, 0, 0, 5, '{"number":1}', NULL, false, NULL, NULL, 1767614400000000, NULL, NULL, 'dependency 01a2cf94-f5c9-7dad-825b-b356779532ef failed: sold out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '01a2cf94-f5c9-7dad-825b-b356779532ef');
INSERT INTO released.rota_history VALUES ('01a2cf94-f5da-76ba-b946-a5e629269906', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":3}', 'daily', false, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 1767614400000000, 110, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f5f3-7b7c-b241-d3cd90f00793', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":4}', NULL, false, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 1767614400000000, 126, NULL, NULL, NULL, '{"rota.user":"ada"}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f60e-71a3-80cf-c0cc447386a8', 'sell', 'sales', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"agent":"acme"}', NULL, false, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 1767614400000000, 166, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2cf94-f610-7c85-8403-7015a4d8cc75', 'sell', 'sales', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"agent":"other"}', NULL, false, '01a2cf94-f623-7399-b92a-c2c7ea20dd72', 1767614400000000, 1767614400000000, 134, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f084-7c5c-b2e2-bd544a0491fe', 'gather_too_late', 'default', '{}', 0, 1767614700000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 787, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f06b-783d-b4fd-082e8bec1c80', 'sleep', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 773, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 'nested', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 838, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f122-78fa-b46a-1bc1f601425e', 'square', 'parts', '{"n":3}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 776, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f16c-7bad-87f4-3a5b1bbde74f', 'square', 'later', '{"n":4}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 781, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f093-7d2d-9311-0358f9688e22', 'stream', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 845, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f082-7acf-9a79-5dd3a1b037f8', 'gather_in_time', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 782, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f18a-7c4c-86c2-405f0d2ee8d4', 'square', 'unserved', '{"n":5}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 786, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f08c-7e8a-b0d7-b7ca49a251aa', 'caught', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 811, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f08e-7be3-9930-948c2c192d0f', 'concurrent', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 818, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 'threads', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 828, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 'signal', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 876, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f080-731e-bf7d-899bc2c2fb82', 'gather', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 777, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f086-7bf3-a244-b1d4a86cf380', 'gather_failed', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 855, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f4bb-7126-9ee7-62806ac9643d', 'index', 'items', '{"words":"retried"}', 0, 1767614430000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 0, 0, NULL, NULL, false, 'busy', NULL, NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 899, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 'race', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 882, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f53d-7bec-a26c-5e3f3b2296c8', 'paid', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 925, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f526-7657-a92a-5979638d76b4', 'index', 'items', '{"words":"pending"}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["3e7f1015aad5ce045b771d14b3d9267d",3,60000000]}', NULL, NULL, NULL, NULL, 1, 1767614460000000, NULL, NULL, NULL, NULL, 916, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f519-7b23-831a-bab427728d90', 'index', 'items', '{"words":"waits"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 909, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f51b-739b-9506-4154d7922f63', 'index', 'items', '{"words":"waits too"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 910, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f51c-77e7-b17d-b5800c30eda2', 'index', 'items', '{"words":"full"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 911, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f521-71ee-b659-9706472dc716', 'index', 'items', '{"words":"fuller"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 912, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f522-782b-a7c5-3e1c790fc64b', 'index', 'items', '{"words":"fullest"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 913, NULL, NULL, NULL, NULL, true, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f523-7f61-b837-08995f07aac3', 'index', 'items', '{"words":"delayed"}', 0, 1767618060000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["4e732ddd976fb896d534e322c2930b2a",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 914, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f542-7312-87a7-637dd836446c', 'declined_unread', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 936, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f525-748c-a1e3-df0e84845500', 'greet', 'greetings', '{"name":"Grace"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 915, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f588-79fd-bb73-fb0872417b26', 'crash', 'crashes', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 2, 0, 0, NULL, NULL, false, 'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 948, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f540-7a98-854c-0fc70258dd6c', 'declined', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 930, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f5c2-7153-89c1-d515873eb5e5', 'tour', 'stage', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 972, NULL, NULL, NULL, NULL, NULL, 0, 2, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f5c6-74bb-bbf3-81c8a3273557', 'season', 'stage', '{"number":2}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 989, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'chat', 'stage', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1029, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f605-7abe-94a5-5caec5289f10', 'seat', 'seats', '{"guests":"rude"}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, 'a guest is rude', NULL, NULL, NULL, '{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1015, NULL, NULL, NULL, NULL, NULL, 0, NULL, 1);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f60f-727a-8117-b4ece10a1cc3', 'sell', 'sales', '{"agent":"acme"}', 0, 1767614400000000, 'held', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, 'sales', '"acme"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1020, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'auction', 'stalls', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1067, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f611-7b6b-abec-0885562d9630', 'sell', 'sales', '{"agent":"other"}', 0, 1767614400000000, 'held', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, 'sales', '"other"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1024, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f607-76a9-b071-4532a6c551eb', 'seat', 'seats', '{"guests":"polite"}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, 'a guest is rude', NULL, NULL, NULL, '{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1014, NULL, NULL, NULL, NULL, NULL, 0, NULL, 1);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f736-7ea7-94df-dcb21ea5f507', 'deliver', 'stalls', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.metadata":{"customer":"acme"}}', NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1056, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'cart', 'stalls', '{"label":"tea"}', 0, 1767614400000000, 'queued', 5, 'ada', false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1064, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_key_sizes VALUES ('sales', '"acme"', '1/m');
INSERT INTO released.rota_keys VALUES ('ticket', 'forever', '01a2cf94-f5d3-7b10-92fc-bc83c6d69e03', 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('ticket', 'daily', '01a2cf94-f5da-76ba-b946-a5e629269906', 1767614400000000, 1767700800000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'c8fcb89bfb67444afd4df529c2b46282', '01a2cf94-f5f3-7b7c-b241-d3cd90f00793', 1767614400000000, 1767700800000000, '2699fe8a6c91e605111a15ced0fa3c5c', '["01a2cf94-f5f3-7b7c-b241-d3cd90f00793"]');
INSERT INTO released.rota_keys VALUES ('', 'message 666a09be8ffc00a4ca873fe9365d0c16b0b248f0c24089118b5ae51d4327aed5', '01a2cf94-f727-7a84-998f-fdfa62c65d5c', 1767614400000000, 1768219200000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5', '01a2cf94-f790-71d8-b368-3aa15a44b07a', 1767614400000000, 1768219200000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710', '01a2cf94-f796-7f07-99df-2511e1bd11dd', 1767614400000000, 1768219200000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660', '01a2cf94-f79c-7eaf-a8a6-865b22bd7723', 1767614400000000, 1768219200000000, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f06b-783d-b4fd-082e8bec1c80', 'charge', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"charge"  				 		  	 		 		 		 	  						 		  	   				 	 	 	 			 	 				     	 	  		    			  		 		 	  	  				 	 	   	 					  	  						    	', 771, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f06b-783d-b4fd-082e8bec1c80', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 772, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f080-731e-bf7d-899bc2c2fb82', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":2,"task square":0,"field n":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}', 776, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f080-731e-bf7d-899bc2c2fb82', 'squares', 2, '01a2cf94-f122-78fa-b46a-1bc1f601425e', false, true, 'open', NULL, NULL, NULL, NULL, 776, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f082-7acf-9a79-5dd3a1b037f8', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767618000000000}', 780, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f082-7acf-9a79-5dd3a1b037f8', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"field n":0,"99P3OI9f.0":0}', 781, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f082-7acf-9a79-5dd3a1b037f8', 'squares', 1, '01a2cf94-f16c-7bad-87f4-3a5b1bbde74f', false, true, 'open', NULL, NULL, NULL, NULL, 781, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f084-7c5c-b2e2-bd544a0491fe', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767614700000000}', 785, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f084-7c5c-b2e2-bd544a0491fe', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"field n":0,"4j__WFPn.0":0}', 786, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f084-7c5c-b2e2-bd544a0491fe', 'squares', 1, '01a2cf94-f18a-7c4c-86c2-405f0d2ee8d4', false, true, 'open', NULL, NULL, NULL, NULL, 786, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f086-7bf3-a244-b1d4a86cf380', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":1,"task square":0,"field n":0,"WwS1I_-H.0":0}', 790, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 'draft', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"draft"	 	 	 		 			 				 	  		   	 				 		 	 			 	  			   		 	  	  				   		   			      				 			 				  	 	  		  		    		  	  		  	  	  ', 794, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 'firstexpects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"int","shape":{"kind":"int"}}', 795, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 'firstsignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 796, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 800, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 'approvesignal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":253370764800000000}', 801, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 'rejectsignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 802, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08c-7e8a-b0d7-b7ca49a251aa', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]},"text":["same",null],"representation":["json","ConnectionResetError(104, ''reset'')"]}]},"seconds":0.004735367999955997,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"cae66941d9efbd404e4d88758ea67670"}', 806, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08c-7e8a-b0d7-b7ca49a251aa', 'invoice', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"invoice" 						 			      		  		 		 	 	 		 	 	   	 	   	 				 									 			  				  			 	 	 	   				 							 					   		        				      	', 807, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08c-7e8a-b0d7-b7ca49a251aa', 'notifyerror0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"classes":[["builtins","ExceptionGroup"],["builtins","BaseExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]],"text":["same",null],"representation":["json","KeyError(''mail'')"]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]],"text":["same",null],"representation":["json","TimeoutError(''sms'')"]}]]]],"attributes":{"message":["json","both"]},"seconds":0.014160606999894298,"text":["same",null],"representation":["json","ExceptionGroup(''both'', [KeyError(''mail''), TimeoutError(''sms'')])"],"arguments":"cae66941d9efbd404e4d88758ea67670"}', 808, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08c-7e8a-b0d7-b7ca49a251aa', 'call', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"call"  		 		 			 	  		 		 				  		      	 						 								 		    		   	  	       	   	 					     			      	    	  					  				   		  		', 809, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08c-7e8a-b0d7-b7ca49a251aa', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 810, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08e-7be3-9930-948c2c192d0f', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0,"began":{"slow\u001fbegan\u001f0":null}}', 814, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08e-7be3-9930-948c2c192d0f', 'fast', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"fast" 		 							 		   	 	 	     	  			 	  	  		    		   	     		  		  	 			   					  		  		   	 	 		  		 	       				  	  		  	 		 	 ', 815, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08e-7be3-9930-948c2c192d0f', 'slow', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"slow"     			 	 		   			 	 	 		 	 		  				     					 			 		   		   		   				 		   	    	 				 		 	   	 	  		  		 	  	 			  			   	 		', 816, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08e-7be3-9930-948c2c192d0f', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 817, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 821, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 'page 2', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"page 2"	 			 	 		   		  		 			 		   	  		 			   	   	 		 		 		  		       	  	 	 	 	  	 						 			 			  		 			  	  	      	  				  		 	 ', 822, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 'seen1', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"seconds":0.0,"began":{"page 1\u001fbegan\u001f0":"page 2"}}', 823, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 'page 1', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"page 1"  		 	  			    	   		  		  		 	  	 	  	 			  		  	 	 	  		 					 	   		  	 	  	  					 	 		 	 		        		  	 			  		 	 	  	  		', 824, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 'seen2', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"seconds":0.0,"began":{"page 3\u001fbegan\u001f0":"page 1"}}', 825, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 'page 3', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '"page 3"	  	 			    	 	 		 	 	  	     		   	   		 	 			   	 		  	 			  		     		  	      		 	    		 			  	   								 	 	 	 	    						 ', 826, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f090-790f-be84-58527a72bcf6', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 7, NULL, '{"until":1767615000000000}', 827, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"inside":{"pick\u001ferror\u001f0":"finished\u001ferror\u001f0"}}', 831, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 'pick', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"pick"   		 		 	 	 	 	   	 			    		 	   	  			 	   	  			   	 	 		 	  	 		   		  	   		 	 		  	 			      		 			  	 					     		   	  ', 832, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 'finished', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"pick"		  	 	 			  		  		 	  	 	     			 		  				 					 				 	 	       	  			  	  		 		   	    			 	 		   			 	 	  		  			 		  			    ', 833, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 'seen1', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"inside":{"pack\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}', 834, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f093-7d2d-9311-0358f9688e22', 'wordsstream0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",115,"tea",1]', 841, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f080-731e-bf7d-899bc2c2fb82', 'squares', 1, '01a2cf94-f122-77b9-94ce-ade9a53f292d', false, true, 'counted', 'succeeded', NULL, NULL, '4', 865, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 'pack', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '"pack" 			 			 		  	 	   	 			    						 		  		 					     		  	   						 	   		   	 	 	   			  	     		    						  					    	 			 			 ', 835, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 'seen2', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '{"inside":{"cool off\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}', 836, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f092-74d1-a657-9c2caffde318', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 7, NULL, '{"until":1767615000000000}', 837, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f093-7d2d-9311-0358f9688e22', 'begin', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"tea is"				 	    					   		   	  			  		  		 	    	   	  	    	  	     		       		  	  	 		 		   	 					  			 	 						 	 	  	     	 			', 842, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f093-7d2d-9311-0358f9688e22', 'goexpects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 843, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f093-7d2d-9311-0358f9688e22', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 844, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f086-7bf3-a244-b1d4a86cf380', 'squares', 1, '01a2cf94-f1a4-7842-ab83-d95c015f01b5', false, true, 'counted', 'failed', NULL, 'negative', NULL, 848, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f086-7bf3-a244-b1d4a86cf380', 'squareserror0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2cf94-f1a4-7842-ab83-d95c015f01b5 failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2cf94-f1a4-7842-ab83-d95c015f01b5 failed: negative"]],"seconds":0.00911771599999156,"text":["same",null],"representation":["json","GatherFailed(\"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2cf94-f1a4-7842-ab83-d95c015f01b5 failed: negative\")"],"outcomes":{"1":["failed","negative"]}}', 852, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f086-7bf3-a244-b1d4a86cf380', 'refund', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"refund" 	  		  		   	  	 	  	 	 				 		  	  	 			       					 	  	 			  			 	      	  	 	  		 	 	 	 		 	 	 		  				  			      					 	  ', 853, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f086-7bf3-a244-b1d4a86cf380', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 854, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 'firstsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '1', 870, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 'rejectsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"too dear"', 871, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767618000000000}', 875, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 880, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 'seenapprovesignal00', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '{}', 881, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f526-7657-a92a-5979638d76b4', '', 1, '01a2cf94-f525-748c-a1e3-df0e84845500', true, false, 'open', NULL, NULL, NULL, NULL, 916, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f53d-7bec-a26c-5e3f3b2296c8', 'pay', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, 'null	 	 	    		 			  	  			    			 				    				  		  			 		   	 	 		 		 	   	   	      									  			 	 			 			 	 		      					 	   ', 923, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f53d-7bec-a26c-5e3f3b2296c8', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 924, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f540-7a98-854c-0fc70258dd6c', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0021249700000680605,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}', 928, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f540-7a98-854c-0fc70258dd6c', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 929, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f542-7312-87a7-637dd836446c', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 933, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f542-7312-87a7-637dd836446c', 'payseen0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"error":{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0031161099998371355,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}}', 934, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f542-7312-87a7-637dd836446c', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":1767615000000000}', 935, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'postedlineevent-1', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 967, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'line #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":253370764800000000,"message":1}', 975, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'line #1signal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"read"', 967, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'line #2signal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000,"message":1}', 978, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c6-74bb-bbf3-81c8a3273557', 'play', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"play 2"  	       			 		  				   	 				      	  	   	  		     		    		   	   	 		 		    	 	  	 		 		 	 			 	  			    	 		     	 		 	  	 ', 987, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c6-74bb-bbf3-81c8a3273557', 'break', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 988, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'postedline', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 967, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'postedlineevent-2', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1029, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'lineinbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"unread"', 1029, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'posteditemtea', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '["message 666a09be8ffc00a4ca873fe9365d0c16b0b248f0c24089118b5ae51d4327aed5","01a2cf94-f727-7a84-998f-fdfa62c65d5c"]', 1034, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'item #1signal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"tea"', 1034, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'posteditem', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1034, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f093-7d2d-9311-0358f9688e22', 'wordsstream0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",229,"is",1]', 841, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f088-7b0e-a43d-f01e96b9de54', 'goexpects0', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"name":"str","shape":{"kind":"str"}}', 874, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f08b-7109-876d-afc930911f06', 'rejectseen0', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"waits":true}', 879, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c2-7153-89c1-d515873eb5e5', 'travel', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767615000000000}', 971, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5c4-743b-89d3-03d35be8ec95', 'line #2expects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 977, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f5ca-7c16-82f5-96fa45072e52', '', 1, '01a2cf94-f5c9-7dad-825b-b356779532ef', true, false, 'counted', 'failed', NULL, 'sold out', NULL, 998, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'item #2expects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 1044, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'any(cancel, open) #1signal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"open"', 1050, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'any(ask, bid, close) #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"any":["ask","bid","close"],"until":253370764800000000}', 1051, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'opensignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, 'null', 1037, 1767614400000000);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'item #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":253370764800000000,"message":1}', 1042, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'item #2signal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000,"message":1}', 1045, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'any(cancel, open) #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"any":["cancel","open"],"until":253370764800000000}', 1049, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f736-7ea7-94df-dcb21ea5f507', 'ringattempt0rejected0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"number":1,"max_attempts":2,"summary":"ConnectionError: ring","until":1767615000000000}', 1055, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'posteditemmilk', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '["message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5","01a2cf94-f790-71d8-b368-3aa15a44b07a"]', 1062, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'itemenvelope0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '{"job":{"id":"01a2cf94-f790-71d8-b368-3aa15a44b07a","task":"cart","queue":"stalls","args":"{\"label\":\"milk\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"milk\"","posted":"\u001fposted\u001fitem\u001emilk","id_key":"message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5"}', 1062, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'iteminbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"milk"', 1062, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'posteditemjam', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '["message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710","01a2cf94-f796-7f07-99df-2511e1bd11dd"]', 1063, 1767614400000002);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'itemenvelope0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '{"job":{"id":"01a2cf94-f796-7f07-99df-2511e1bd11dd","task":"cart","queue":"stalls","args":"{\"label\":\"jam\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"jam\"","posted":"\u001fposted\u001fitem\u001ejam","id_key":"message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710"}', 1063, 1767614400000002);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'iteminbox0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"jam"', 1063, 1767614400000002);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'posteditembread', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '["message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660","01a2cf94-f79c-7eaf-a8a6-865b22bd7723"]', 1064, 1767614400000003);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'itemenvelope0', 3, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '{"job":{"id":"01a2cf94-f79c-7eaf-a8a6-865b22bd7723","task":"cart","queue":"stalls","args":"{\"label\":\"bread\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"bread\"","posted":"\u001fposted\u001fitem\u001ebread","id_key":"message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660"}', 1064, 1767614400000003);
INSERT INTO released.rota_links VALUES ('01a2cf94-f727-7a84-998f-fdfa62c65d5c', 'iteminbox0', 3, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"bread"', 1064, 1767614400000003);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'postedbid', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1065, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'bidinbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '1', 1065, 1767614400000001);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'closesignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, 'null', 1066, 1767614400000002);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'postedask', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1067, NULL);
INSERT INTO released.rota_links VALUES ('01a2cf94-f735-72e7-bba5-215dc72b3445', 'askinbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '2', 1067, 1767614400000003);
INSERT INTO released.rota_logs VALUES ('01a2cf94-f4ab-7147-8b7d-2f7cb7699123', 1, 1, '[[0,0,"","","{\"leader\":\"01a2cf94-f4be-7044-aaf2-13193c35c654\",\"claim\":1,\"size\":3}"]]');
INSERT INTO released.rota_logs VALUES ('01a2cf94-f4be-7044-aaf2-13193c35c654', 1, 1, '[[0,0,"","","{\"leader\":\"01a2cf94-f4be-7044-aaf2-13193c35c654\",\"claim\":1,\"size\":3,\"items\":[\"01a2cf94-f4ab-7147-8b7d-2f7cb7699123\",\"01a2cf94-f4bb-7126-9ee7-62806ac9643d\",\"01a2cf94-f4be-7044-aaf2-13193c35c654\"]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2cf94-f4bb-7126-9ee7-62806ac9643d', 1, 1, '[[0,0,"","","{\"leader\":\"01a2cf94-f4be-7044-aaf2-13193c35c654\",\"claim\":1,\"size\":3,\"items\":[\"01a2cf94-f4ab-7147-8b7d-2f7cb7699123\",\"01a2cf94-f4bb-7126-9ee7-62806ac9643d\",\"01a2cf94-f4be-7044-aaf2-13193c35c654\"],\"source\":[\"01a2cf94-f4bb-7126-9ee7-62806ac9643d\",1]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2cf94-f4c0-7d25-aaa0-138ce8f7b5dc', 1, 1, '[[1,1798778975492803,"INFO","stdout","hello, Ada"]]');
INSERT INTO released.rota_logs VALUES ('01a2cf94-f607-76a9-b071-4532a6c551eb', 1, 1, '[[0,0,"","","{\"leader\":\"01a2cf94-f607-76a9-b071-4532a6c551eb\",\"claim\":1,\"size\":2,\"items\":[\"01a2cf94-f605-7abe-94a5-5caec5289f10\",\"01a2cf94-f607-76a9-b071-4532a6c551eb\"],\"source\":[\"01a2cf94-f607-76a9-b071-4532a6c551eb\",1]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2cf94-f605-7abe-94a5-5caec5289f10', 1, 1, '[[0,0,"","","{\"leader\":\"01a2cf94-f607-76a9-b071-4532a6c551eb\",\"claim\":1,\"size\":2,\"items\":[\"01a2cf94-f605-7abe-94a5-5caec5289f10\",\"01a2cf94-f607-76a9-b071-4532a6c551eb\"],\"source\":[\"01a2cf94-f607-76a9-b071-4532a6c551eb\",1]}"]]');
INSERT INTO released.rota_metrics VALUES ('version', 0, '[1767614400000000,"01a2cf94-f3b8-7615-b597-37cffb44bf78"]');
INSERT INTO released.rota_metrics VALUES ('index', 0, '{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"18":1},28747,28747,28747],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"18":1},29716,29716,29716],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"19":1},35380,35380,35380],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"15":1,"18":1},41117,14979,26138],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"19":1},49778,49778,49778],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"17":1},20472,20472,20472],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"18":1},25106,25106,25106],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"20":1},60199,60199,60199],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"18":1},32808,32808,32808],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"17":1},21296,21296,21296],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"6":1},535,535,535],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"19":1},35113,35113,35113],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"20":1},65257,65257,65257],[{"0":1},0,0,0],0,0,0,0]]],"writers":{}}');
INSERT INTO released.rota_metrics VALUES ('[60]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"18":5,"19":3,"15":1,"17":2,"20":2,"6":1},445524,535,65257],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"18":5,"19":3,"15":1,"17":2,"20":2,"6":1},445524,535,65257],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"18":5,"19":3,"15":1,"17":2,"20":2,"6":1},445524,535,65257],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"18":5,"19":3,"15":1,"17":2,"20":2,"6":1},445524,535,65257],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},28747,28747,28747],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},28747,28747,28747],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},29716,29716,29716],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},29716,29716,29716],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},35380,35380,35380],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},35380,35380,35380],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"15":1,"18":1},41117,14979,26138],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"15":1,"18":1},41117,14979,26138],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},49778,49778,49778],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},49778,49778,49778],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},20472,20472,20472],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},20472,20472,20472],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},25106,25106,25106],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},25106,25106,25106],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"20":1},60199,60199,60199],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"20":1},60199,60199,60199],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},32808,32808,32808],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},32808,32808,32808],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},21296,21296,21296],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},21296,21296,21296],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"6":1},535,535,535],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"6":1},535,535,535],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},35113,35113,35113],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"19":1},35113,35113,35113],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"20":1},65257,65257,65257],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"20":1},65257,65257,65257],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('pending', 247141682671104, '["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"3":1},214,214,214],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 124578972329212, '["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"17":1},20097,20097,20097],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"20":1},52638,52638,52638],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 147377677265988, '["",1,[[1767614400000000,"items","index",[2,0,1,0,0,0,0,[{"6":3},1884,628,628],[{"0":3},0,0,0],1,3,0,1767614400999999]],[1767614400000000,"greetings","greet",[1,0,0,0,0,0,0,[{"6":1},513,513,513],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 223001166970211, '["",1,[[1767614400000000,"strict","paid",[0,0,0,1,0,0,0,[{"14":1},9452,9452,9452],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined",[0,0,0,1,0,0,0,[{"14":1},7167,7167,7167],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined_unread",[0,0,0,1,0,0,0,[{"15":1},11927,11927,11927],[{"0":1},0,0,0],0,0,0,0]]]]');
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
INSERT INTO released.rota_metrics VALUES ('streaks', 160560715219841, '{"task":"square","queue":"default","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999,"failures":[{"id":"01a2cf94-f1a4-7842-ab83-d95c015f01b5","at":1767614400000000,"error_type":"rota.signals.Abandon","schedule":null}]}');
INSERT INTO released.rota_metrics VALUES ('streaks', 254398765078658, '{"task":"index","queue":"items","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO released.rota_metrics VALUES ('streaks', 94076352004193, '{"task":"greet","queue":"greetings","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO released.rota_metrics VALUES ('audit', 1767614400000000, '{"at":1767614400000000,"user":"ops","source":"cli","action":"edit","description":"changed 1 job","jobs":1,"ids":["01a2cf94-f525-748c-a1e3-df0e84845500"]}');
INSERT INTO released.rota_metrics VALUES ('audit-jobs-0', 1767614400000000, '["df0e84845500"]');
INSERT INTO released.rota_metrics VALUES ('streaks', 155470001519568, '{"task":"paid","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 213128666699181, '{"task":"declined","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 32566040325504, '{"task":"declined_unread","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 32498833646204, '{"task":"tour","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 116601040869427, '{"task":"chat","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 129563654122822, '{"task":"season","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 123591017512291, '{"task":"receipt","queue":"stage","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO released.rota_metrics VALUES ('streaks', 280772201784092, '{"task":"ticket","queue":"tickets","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999,"failures":[{"id":"01a2cf94-f5c9-7dad-825b-b356779532ef","at":1767614400000000,"error_type":"rota.signals.Abandon","schedule":null}]}');
INSERT INTO released.rota_metrics VALUES ('streaks', 184609776112529, '{"task":"seat","queue":"seats","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 91017646361798, '{"task":"sell","queue":"sales","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO released.rota_metrics VALUES ('streaks-version', 0, '01a2cf94-f787-7c4e-bafb-3ce6c5dbaaf4');
INSERT INTO released.rota_metrics VALUES ('streaks', 262078370234392, '{"task":"cart","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 206644429313094, '{"task":"auction","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('streaks', 162305125990827, '{"task":"deliver","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO released.rota_metrics VALUES ('pending', 27007927401261, '["",1,[[1767614400000000,"stage","tour",[0,0,0,1,0,0,0,[{"14":1},7379,7379,7379],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","chat",[0,0,0,1,0,0,0,[{"16":1},16160,16160,16160],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","season",[0,0,0,2,0,0,0,[{"15":1,"16":1},29704,12593,17111],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"stage","receipt",[1,0,0,0,0,0,0,[{"1":1},130,130,130],[{"0":1},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"tickets","ticket",[4,1,0,0,0,0,0,[{"1":3,"2":1,"6":1},1088,110,561],[{"0":5},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"seats","seat",[0,0,2,0,0,0,0,[{"5":2},922,461,461],[{"0":2},0,0,0],1,2,0,0]],[1767614400000000,"sales","sell",[2,0,0,0,0,0,0,[{"1":1,"2":1},300,134,166],[{"0":2},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 930134178614, '["",1,[[1767614400000000,"stalls","cart",[0,0,0,1,0,0,0,[{"15":1},14543,14543,14543],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stalls","auction",[0,0,0,1,0,0,0,[{"16":1},17984,17984,17984],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stalls","deliver",[0,0,0,1,0,0,0,[{"14":1},9057,9057,9057],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO released.rota_migrations VALUES (1, '0001_tables', 1798778974000663, 2);
INSERT INTO released.rota_migrations VALUES (2, '0002_limits', 1798778974024170, 2);
INSERT INTO released.rota_migrations VALUES (3, '0003_queues', 1798778974030537, 2);
INSERT INTO released.rota_migrations VALUES (4, '0004_context', 1798778974032116, 2);
INSERT INTO released.rota_migrations VALUES (5, '0005_trouble', 1798778974032979, 2);
INSERT INTO released.rota_migrations VALUES (6, '0006_needs', 1798778974036264, 2);
INSERT INTO released.rota_migrations VALUES (7, '0007_places', 1798778974052018, 2);
INSERT INTO released.rota_migrations VALUES (8, '0008_tallies', 1798778974055949, 2);
INSERT INTO released.rota_migrations VALUES (9, '0009_worker_limits', 1798778974061232, 2);
INSERT INTO released.rota_migrations VALUES (10, '0010_schedules', 1798778974071694, 2);
INSERT INTO released.rota_migrations VALUES (11, '0011_space_for_claims', 1798778974077050, 2);
INSERT INTO released.rota_migrations VALUES (12, '0012_history', 1798778974080912, 2);
INSERT INTO released.rota_migrations VALUES (13, '0013_finished_counts', 1798778974096087, 2);
INSERT INTO released.rota_migrations VALUES (14, '0014_expiry_and_debounce', 1798778974105092, 2);
INSERT INTO released.rota_migrations VALUES (15, '0015_wakeups', 1798778974106015, 2);
INSERT INTO released.rota_migrations VALUES (16, '0016_workflows', 1798778974129099, 2);
INSERT INTO released.rota_migrations VALUES (17, '0017_starts', 1798778974131882, 2);
INSERT INTO released.rota_migrations VALUES (18, '0018_counter_search_path', 1798778974134298, 2);
INSERT INTO released.rota_migrations VALUES (19, '0019_watches', 1798778974143556, 2);
INSERT INTO released.rota_migrations VALUES (20, '0020_enqueue_function', 1798778974152152, 2);
INSERT INTO released.rota_migrations VALUES (21, '0021_changed_by', 1798778974171103, 2);
INSERT INTO released.rota_migrations VALUES (22, '0022_stored_schedules', 1798778974179710, 2);
INSERT INTO released.rota_migrations VALUES (23, '0023_declared_at_most_once', 1798778974181356, 2);
INSERT INTO released.rota_migrations VALUES (24, '0024_signals', 1798778974189661, 2);
INSERT INTO released.rota_migrations VALUES (25, '0025_sharing', 1798778974200143, 2);
INSERT INTO released.rota_migrations VALUES (26, '0026_any_locale', 1798778974203497, 2);
INSERT INTO released.rota_migrations VALUES (27, '0027_job_logs', 1798778974209101, 2);
INSERT INTO released.rota_migrations VALUES (28, '0028_fleets', 1798778974217739, 2);
INSERT INTO released.rota_migrations VALUES (29, '0029_batches', 1798778974225788, 2);
INSERT INTO released.rota_migrations VALUES (30, '0030_losses', 1798778974227790, 2);
INSERT INTO released.rota_migrations VALUES (31, '0031_permit_ids', 1798778974230058, 2);
INSERT INTO released.rota_migrations VALUES (32, '0032_versions', 1798778974235197, 2);
INSERT INTO released.rota_migrations VALUES (33, '0033_lasting_keys', 1798778974255531, 2);
INSERT INTO released.rota_migrations VALUES (34, '0034_key_sizes_and_retention', 1798778974272199, 2);
INSERT INTO released.rota_migrations VALUES (35, '0035_worker_requests', 1798778974274603, 2);
INSERT INTO released.rota_migrations VALUES (36, '0036_arrivals', 1798778974275538, 2);
INSERT INTO released.rota_migrations VALUES (37, '0037_envelopes', 1798778974277324, 37);
INSERT INTO released.rota_queues VALUES ('all queues', 1767614400000000, NULL, '');
INSERT INTO released.rota_rooms VALUES ('sales', '"acme"', 1767614400000000, 1767618060000000, NULL, 1767614460000000, 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_rooms VALUES ('sales', '"other"', 1767614400000000, 1767621600000000, NULL, 1767618000000000, 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_stored_schedules VALUES ('digest', 'default', 1767615300000000, '562b7ca3924b5978', '{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"queue\":\"digests\"}","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"562b7ca3924b5978","inherited":["queue","max_attempts","expires","fair"]}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'bounded', 1767729600000000, '624bf1bb9c867bc3', '{"state":{"task":"show","name":"bounded","cron":"0 20 * * * from 2026-01-06T12:00:00+00:00 until 2026-01-08T12:00:00+00:00","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767729600000000,"keep_until":1768334400000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"bounded\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"624bf1bb9c867bc3","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'zoned', 1774699200000000, 'eed21b5720af76d2', '{"state":{"task":"show","name":"zoned","cron":"@every 1d in Europe/Berlin from 2026-03-28T12:00:00+00:00","zone":"Europe/Berlin","worker":"","settled_at":1767614400000000,"next_at":1774699200000000,"keep_until":1775304000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"zoned\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"eed21b5720af76d2","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'once', 1767643200000000, '3bf7631b7cf850c3', '{"state":{"task":"show","name":"once","cron":"0 20 * * *","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767643200000000,"keep_until":1768248000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"once\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"once","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":253370764800000000,"request":null},"catch_up":3600000000,"revision":"3bf7631b7cf850c3","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO released.rota_tasks VALUES ('auction', 'stalls', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('cart', 'stalls', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('caught', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('chat', 'stage', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('concurrent', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('crash', 'crashes', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('declined', 'strict', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('declined_unread', 'strict', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('deliver', 'stalls', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('digest', 'digests', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('gather', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('gather_failed', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('gather_in_time', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('gather_too_late', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('greet', 'greetings', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('index', 'items', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('nested', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('paid', 'strict', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('race', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('receipt', 'stage', 0, 5, NULL, false, '{"succeeded":7776000000000}');
INSERT INTO released.rota_tasks VALUES ('season', 'stage', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('seat', 'seats', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('sell', 'sales', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('show', 'shows', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('signal', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('sleep', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('square', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('stream', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('threads', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('ticket', 'tickets', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('tour', 'stage', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_workers VALUES ('00000000-0000-0000-0000-000000000003', 'porter', 'host', 7, '["gate"]', '[]', 1, 3600000000, '0.4.0', 1767614400000000, 1767618000000000, false, NULL, NULL, 37, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, true, 'stop', true);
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
CREATE INDEX rota_jobs_changed ON released.rota_jobs USING btree (changed_by) WHERE (changed_by IS NOT NULL);
CREATE INDEX rota_jobs_expiry ON released.rota_jobs USING btree (expires_at) WHERE (expires_at IS NOT NULL);
CREATE INDEX rota_jobs_held ON released.rota_jobs USING btree (held_limit, held_key, queue, priority DESC, due, id) WHERE (state = 'held'::text);
CREATE INDEX rota_jobs_held_fair ON released.rota_jobs USING btree (held_limit, held_key, queue, priority, fair, due, id) WHERE (((state || ''::text) = 'held'::text) AND (fair IS NOT NULL));
CREATE INDEX rota_jobs_items ON released.rota_jobs USING btree (substr(context, 17, 32), due, id) WHERE (substr(context, 3, 11) = 'rota.batch"'::text);
CREATE UNIQUE INDEX rota_jobs_key ON released.rota_jobs USING btree (key, task) WHERE (key IS NOT NULL);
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
