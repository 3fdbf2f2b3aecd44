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
    changed_by bigint DEFAULT ((pg_current_xact_id())::text)::bigint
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
    retentions text
)
WITH (fillfactor='20', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='200', autovacuum_vacuum_cost_delay='0');
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2050-7270-b1e0-73a3c7b074a3', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 6386, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2056-7792-b069-91b5dec1140c', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 14241, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2057-770a-88c5-c358650a6a2f', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 7318, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2058-7423-960d-da092399ab26', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 6401, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2059-7091-b046-50e6c6d58b23', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 4928, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 3481, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 6439, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-205b-76c4-9da7-061961d7b14a', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 6025, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-205c-7294-9b30-1520d0f844be', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 6204, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 7267, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 5122, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-205e-7813-b118-621ea8a9e905', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 6774, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-20a4-7289-be9b-f5998de3e229', 1, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'failed', 230, 'rota.signals.Abandon', 'negative', 'Traceback (most recent call last):
  File "/tmp/tmp6l67ugs8/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2059-7091-b046-50e6c6d58b23', 2, 1, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 'snoozed', 4270, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 2, 1, '01a2c8d6-2108-7e29-91af-8c20da55eca8', 1767614400000000, 'snoozed', 3683, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 2, 1, '01a2c8d6-2108-7e29-91af-8c20da55eca8', 1767614400000000, 'snoozed', 6980, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2121-7ffb-8bcb-a0e1af7bb3e5', 1, 1, '01a2c8d6-2124-71c8-b975-40a91de1a8c8', 1767614400000000, 'again', 312, 'OSError', 'busy', 'OSError: busy', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-213c-78b8-bc1e-9e5c7b1308b7', 1, 1, '01a2c8d6-213e-73e2-8a28-59ae7c19e124', 1767614400000000, 'snoozed', 2483, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-213d-712d-8eb3-90a1e8509274', 1, 1, '01a2c8d6-213e-73e2-8a28-59ae7c19e124', 1767614400000000, 'snoozed', 2195, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-213d-781d-9eec-af93509fb3f5', 1, 1, '01a2c8d6-213e-73e2-8a28-59ae7c19e124', 1767614400000000, 'snoozed', 5955, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2152-7873-a003-839b486f404f', 1, 1, '00000000-0000-0000-0000-000000000001', 1767614400001000, 'lost', 1000, 'WorkerLost', 'worker lost: the lease of crashed 1 (00000000-0000-0000-0000-000000000001) ran out', '', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2152-7873-a003-839b486f404f', 2, 2, '00000000-0000-0000-0000-000000000002', 1767614400002000, 'lost', 1000, 'WorkerLost', 'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out', '', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-215c-737f-88b0-2f50be39f329', 1, 1, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 'snoozed', 2479, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 1, 1, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 'snoozed', 4496, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-215d-793c-b9e3-77b95a50b15c', 1, 1, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 'snoozed', 2130, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-215d-793c-b9e3-77b95a50b15c', 2, 1, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 'snoozed', 2343, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-215e-7bb8-97b6-0e4891c616c7', 1, 1, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 'failed', 150, 'rota.signals.Abandon', 'sold out', 'Traceback (most recent call last):
  File "/tmp/tmp6l67ugs8/tests/released/theatre.py", line 53, in _ticket
    raise Abandon("sold out")
rota.signals.Abandon: sold out', NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d', 1, 1, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 'again', 179, 'ValueError', 'a guest is rude', 'Traceback (most recent call last):
  File "/tmp/tmp6l67ugs8/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude', 'call_failed');
INSERT INTO released.rota_attempts VALUES ('01a2c8d6-2173-7540-85e0-7fe9af4b4266', 1, 1, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 'again', 179, 'ValueError', 'a guest is rude', 'Traceback (most recent call last):
  File "/tmp/tmp6l67ugs8/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude', 'call_failed');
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
INSERT INTO released.rota_history VALUES ('01a2c8d6-20a4-7289-be9b-f5998de3e229', 'square', 'default', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":-1}', NULL, false, '01a2c8d6-2060-72b3-a86c-c64d7c3bd8f8', 1767614400000000, 1767614400000000, 230, NULL, 'negative', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-2081-717c-add6-8eb078059eeb', 'square', 'parts', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":2}', NULL, false, '01a2c8d6-20ff-74c2-94d4-3e6f079a8d89', 1767614400000000, 1767614400000000, 93, '4', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-2122-76cb-9009-09c6f2468de9', 'index', 'items', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"words":"read"}', NULL, false, '01a2c8d6-2124-71c8-b975-40a91de1a8c8', 1767614400000000, 1767614400000000, 312, '"READ"', NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-211e-7574-9d53-91e1bda1a367', 'index', 'items', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"words":"rated"}', NULL, false, '01a2c8d6-2124-71c8-b975-40a91de1a8c8', 1767614400000000, 1767614400000000, 312, '"RATED"', NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-2123-7559-9f67-fa3a521b0559', 'greet', 'greetings', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"name":"Ada"}', NULL, false, '01a2c8d6-2124-71c8-b975-40a91de1a8c8', 1767614400000000, 1767614400000000, 224, '"Ada"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-215d-7fb7-9973-2fb995966478', 'receipt', 'stage', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{}', NULL, false, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 1767614400000000, 38, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-215e-77a9-b6ed-eb26ed51043e', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":0}', NULL, false, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 1767614400000000, 31, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-215e-7bb8-97b6-0e4891c616c7', 'ticket', 'tickets', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":-1}', NULL, false, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 1767614400000000, 150, NULL, 'sold out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-215f-70e8-bc4f-6431ba93f2bf', 'ticket', 'tickets', 'cancelled', 0, 1767614400000000, 1767614400000000, 0, 0, 5, '{"number":1}', NULL, false, NULL, NULL, 1767614400000000, NULL, NULL, 'dependency 01a2c8d6-215e-7bb8-97b6-0e4891c616c7 failed: sold out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '01a2c8d6-215e-7bb8-97b6-0e4891c616c7');
INSERT INTO released.rota_history VALUES ('01a2c8d6-2165-776c-b761-7b1f0c8af94e', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":3}', 'daily', false, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 1767614400000000, 26, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-216d-7da3-bc66-0cd2f8af60ba', 'ticket', 'tickets', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"number":4}', NULL, false, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 1767614400000000, 26, NULL, NULL, NULL, '{"rota.user":"ada"}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-2176-753f-8b0a-02c0abcfd7e8', 'sell', 'sales', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"agent":"acme"}', NULL, false, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 1767614400000000, 36, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c8d6-2176-7f74-8de1-0e6e7d38a4d1', 'sell', 'sales', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"agent":"other"}', NULL, false, '01a2c8d6-217a-7864-8ab1-ee1ac4e3cad4', 1767614400000000, 1767614400000000, 32, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2058-7423-960d-da092399ab26', 'gather_too_late', 'default', '{}', 0, 1767614700000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 788, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2050-7270-b1e0-73a3c7b074a3', 'sleep', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 774, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 'nested', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 839, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2081-7267-bee0-b18c2ce6c97d', 'square', 'parts', '{"n":3}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 777, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2092-7192-8659-e25a6021d370', 'square', 'later', '{"n":4}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 782, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-205e-7813-b118-621ea8a9e905', 'stream', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 846, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2057-770a-88c5-c358650a6a2f', 'gather_in_time', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 783, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-209c-724c-a902-1633c7efe955', 'square', 'unserved', '{"n":5}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 787, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-205b-76c4-9da7-061961d7b14a', 'caught', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 812, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-205c-7294-9b30-1520d0f844be', 'concurrent', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 819, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 'threads', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 829, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 'signal', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 874, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2056-7792-b069-91b5dec1140c', 'gather', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 778, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2059-7091-b046-50e6c6d58b23', 'gather_failed', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 856, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2121-7ffb-8bcb-a0e1af7bb3e5', 'index', 'items', '{"words":"retried"}', 0, 1767614430000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 0, 0, NULL, NULL, false, 'busy', NULL, NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 895, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 'race', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 879, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-213c-78b8-bc1e-9e5c7b1308b7', 'paid', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 920, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2136-76d3-bac4-70173d2aab70', 'index', 'items', '{"words":"pending"}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["3e7f1015aad5ce045b771d14b3d9267d",3,60000000]}', NULL, NULL, NULL, NULL, 1, 1767614460000000, NULL, NULL, NULL, NULL, 911, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2133-7d09-87bb-021f356c4310', 'index', 'items', '{"words":"waits"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 904, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2134-755e-9a4b-8c67afefe87e', 'index', 'items', '{"words":"waits too"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 905, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2134-7aee-87d8-2ea62c97afb9', 'index', 'items', '{"words":"full"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 906, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2135-7073-b0ed-c2021c040c79', 'index', 'items', '{"words":"fuller"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 907, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2135-766e-9119-c44c909acfe0', 'index', 'items', '{"words":"fullest"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 908, NULL, NULL, NULL, NULL, true, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2135-7c4c-bb70-d27e799e5792', 'index', 'items', '{"words":"delayed"}', 0, 1767618060000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["4e732ddd976fb896d534e322c2930b2a",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 909, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-213d-781d-9eec-af93509fb3f5', 'declined_unread', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 931, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2136-71c7-9c1a-9247e41602cc', 'greet', 'greetings', '{"name":"Grace"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 910, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2152-7873-a003-839b486f404f', 'crash', 'crashes', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 2, 0, 0, NULL, NULL, false, 'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 942, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-213d-712d-8eb3-90a1e8509274', 'declined', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 925, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-215c-737f-88b0-2f50be39f329', 'tour', 'stage', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 966, NULL, NULL, NULL, NULL, NULL, 0, 2, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-215d-793c-b9e3-77b95a50b15c', 'season', 'stage', '{"number":2}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 983, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'chat', 'stage', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1022, true, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2173-7540-85e0-7fe9af4b4266', 'seat', 'seats', '{"guests":"rude"}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, 'a guest is rude', NULL, NULL, NULL, '{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1009, NULL, NULL, NULL, NULL, NULL, 0, NULL, 1);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2176-7ace-88fd-c9a496d2350d', 'sell', 'sales', '{"agent":"acme"}', 0, 1767614400000000, 'held', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, 'sales', '"acme"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1014, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2177-737b-a5db-ae3a6a42a493', 'sell', 'sales', '{"agent":"other"}', 0, 1767614400000000, 'held', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, 'sales', '"other"', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1018, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d', 'seat', 'seats', '{"guests":"polite"}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, 'a guest is rude', NULL, NULL, NULL, '{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1008, NULL, NULL, NULL, NULL, NULL, 0, NULL, 1);
INSERT INTO released.rota_key_sizes VALUES ('sales', '"acme"', '1/m');
INSERT INTO released.rota_keys VALUES ('ticket', 'forever', '01a2c8d6-2162-74af-b127-65ae7a4b1521', 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('ticket', 'daily', '01a2c8d6-2165-776c-b761-7b1f0c8af94e', 1767614400000000, 1767700800000000, NULL, NULL);
INSERT INTO released.rota_keys VALUES ('', 'c8fcb89bfb67444afd4df529c2b46282', '01a2c8d6-216d-7da3-bc66-0cd2f8af60ba', 1767614400000000, 1767700800000000, '2699fe8a6c91e605111a15ced0fa3c5c', '["01a2c8d6-216d-7da3-bc66-0cd2f8af60ba"]');
INSERT INTO released.rota_links VALUES ('01a2c8d6-2050-7270-b1e0-73a3c7b074a3', 'charge', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"charge"  				 		  	 		 		 		 	  						 		  	   				 	 	 	 			 	 				     	 	  		    			  		 		 	  	  				 	 	   	 					  	  						    	', 772);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2050-7270-b1e0-73a3c7b074a3', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 773);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2056-7792-b069-91b5dec1140c', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":2,"task square":0,"field n":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}', 777);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2056-7792-b069-91b5dec1140c', 'squares', 2, '01a2c8d6-2081-7267-bee0-b18c2ce6c97d', false, true, 'open', NULL, NULL, NULL, NULL, 777);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2057-770a-88c5-c358650a6a2f', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767618000000000}', 781);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2057-770a-88c5-c358650a6a2f', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"field n":0,"99P3OI9f.0":0}', 782);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2057-770a-88c5-c358650a6a2f', 'squares', 1, '01a2c8d6-2092-7192-8659-e25a6021d370', false, true, 'open', NULL, NULL, NULL, NULL, 782);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2058-7423-960d-da092399ab26', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767614700000000}', 786);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2058-7423-960d-da092399ab26', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"field n":0,"4j__WFPn.0":0}', 787);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2058-7423-960d-da092399ab26', 'squares', 1, '01a2c8d6-209c-724c-a902-1633c7efe955', false, true, 'open', NULL, NULL, NULL, NULL, 787);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7091-b046-50e6c6d58b23', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":1,"task square":0,"field n":0,"WwS1I_-H.0":0}', 791);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 'draft', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"draft"	 	 	 		 			 				 	  		   	 				 		 	 			 	  			   		 	  	  				   		   			      				 			 				  	 	  		  		    		  	  		  	  	  ', 795);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 'firstexpects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"int","shape":{"kind":"int"}}', 796);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 'firstsignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 797);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 801);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 'approvesignal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":253370764800000000}', 802);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 'rejectsignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 803);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205b-76c4-9da7-061961d7b14a', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]},"text":["same",null],"representation":["json","ConnectionResetError(104, ''reset'')"]}]},"seconds":0.0011649760000409515,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"cae66941d9efbd404e4d88758ea67670"}', 807);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205b-76c4-9da7-061961d7b14a', 'invoice', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"invoice" 						 			      		  		 		 	 	 		 	 	   	 	   	 				 									 			  				  			 	 	 	   				 							 					   		        				      	', 808);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205b-76c4-9da7-061961d7b14a', 'notifyerror0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"classes":[["builtins","ExceptionGroup"],["builtins","BaseExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]],"text":["same",null],"representation":["json","KeyError(''mail'')"]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]],"text":["same",null],"representation":["json","TimeoutError(''sms'')"]}]]]],"attributes":{"message":["json","both"]},"seconds":0.0034198460000425257,"text":["same",null],"representation":["json","ExceptionGroup(''both'', [KeyError(''mail''), TimeoutError(''sms'')])"],"arguments":"cae66941d9efbd404e4d88758ea67670"}', 809);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205b-76c4-9da7-061961d7b14a', 'call', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"call"  		 		 			 	  		 		 				  		      	 						 								 		    		   	  	       	   	 					     			      	    	  					  				   		  		', 810);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205b-76c4-9da7-061961d7b14a', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 811);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7294-9b30-1520d0f844be', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0,"began":{"slow\u001fbegan\u001f0":null}}', 815);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7294-9b30-1520d0f844be', 'fast', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"fast" 		 							 		   	 	 	     	  			 	  	  		    		   	     		  		  	 			   					  		  		   	 	 		  		 	       				  	  		  	 		 	 ', 816);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7294-9b30-1520d0f844be', 'slow', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"slow"     			 	 		   			 	 	 		 	 		  				     					 			 		   		   		   				 		   	    	 				 		 	   	 	  		  		 	  	 			  			   	 		', 817);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7294-9b30-1520d0f844be', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 818);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 822);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 'page 1', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"page 1"  		 	  			    	   		  		  		 	  	 	  	 			  		  	 	 	  		 					 	   		  	 	  	  					 	 		 	 		        		  	 			  		 	 	  	  		', 823);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 'seen1', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"seconds":0.0,"began":{"page 2\u001fbegan\u001f0":"page 1"}}', 824);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 'page 2', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"page 2"	 			 	 		   		  		 			 		   	  		 			   	   	 		 		 		  		       	  	 	 	 	  	 						 			 			  		 			  	  	      	  				  		 	 ', 825);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 'seen2', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"seconds":0.0,"began":{"page 3\u001fbegan\u001f0":"page 2"}}', 826);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 'page 3', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '"page 3"	  	 			    	 	 		 	 	  	     		   	   		 	 			   	 		  	 			  		     		  	      		 	    		 			  	   								 	 	 	 	    						 ', 827);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205c-7fd5-a451-9899c77af6cd', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 7, NULL, '{"until":1767615000000000}', 828);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"inside":{"pick\u001ferror\u001f0":"finished\u001ferror\u001f0"}}', 832);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 'pick', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"pick"   		 		 	 	 	 	   	 			    		 	   	  			 	   	  			   	 	 		 	  	 		   		  	   		 	 		  	 			      		 			  	 					     		   	  ', 833);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 'finished', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"pick"		  	 	 			  		  		 	  	 	     			 		  				 					 				 	 	       	  			  	  		 		   	    			 	 		   			 	 	  		  			 		  			    ', 834);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 'seen1', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"inside":{"pack\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}', 835);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205e-7813-b118-621ea8a9e905', 'wordsstream0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",115,"tea",1]', 842);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2056-7792-b069-91b5dec1140c', 'squares', 1, '01a2c8d6-2081-717c-add6-8eb078059eeb', false, true, 'counted', 'succeeded', NULL, NULL, '4', 864);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 'pack', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '"pack" 			 			 		  	 	   	 			    						 		  		 					     		  	   						 	   		   	 	 	   			  	     		    						  					    	 			 			 ', 836);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 'seen2', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '{"inside":{"cool off\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}', 837);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205d-7c56-80e2-c6f4ff0c2abe', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 7, NULL, '{"until":1767615000000000}', 838);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205e-7813-b118-621ea8a9e905', 'begin', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"tea is"				 	    					   		   	  			  		  		 	    	   	  	    	  	     		       		  	  	 		 		   	 					  			 	 						 	 	  	     	 			', 843);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205e-7813-b118-621ea8a9e905', 'goexpects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 844);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205e-7813-b118-621ea8a9e905', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 845);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7091-b046-50e6c6d58b23', 'squares', 1, '01a2c8d6-20a4-7289-be9b-f5998de3e229', false, true, 'counted', 'failed', NULL, 'negative', NULL, 849);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7091-b046-50e6c6d58b23', 'squareserror0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c8d6-20a4-7289-be9b-f5998de3e229 failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c8d6-20a4-7289-be9b-f5998de3e229 failed: negative"]],"seconds":0.0017235440000149538,"text":["same",null],"representation":["json","GatherFailed(\"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c8d6-20a4-7289-be9b-f5998de3e229 failed: negative\")"],"outcomes":{"1":["failed","negative"]}}', 853);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7091-b046-50e6c6d58b23', 'refund', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"refund" 	  		  		   	  	 	  	 	 				 		  	  	 			       					 	  	 			  			 	      	  	 	  		 	 	 	 		 	 	 		  				  			      					 	  ', 854);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7091-b046-50e6c6d58b23', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 855);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 'firstsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '1', 868);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 'rejectsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"too dear"', 869);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767618000000000}', 873);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 878);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2136-76d3-bac4-70173d2aab70', '', 1, '01a2c8d6-2136-71c7-9c1a-9247e41602cc', true, false, 'open', NULL, NULL, NULL, NULL, 911);
INSERT INTO released.rota_links VALUES ('01a2c8d6-213c-78b8-bc1e-9e5c7b1308b7', 'pay', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, 'null	 	 	    		 			  	  			    			 				    				  		  			 		   	 	 		 		 	   	   	      									  			 	 			 			 	 		      					 	   ', 918);
INSERT INTO released.rota_links VALUES ('01a2c8d6-213c-78b8-bc1e-9e5c7b1308b7', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 919);
INSERT INTO released.rota_links VALUES ('01a2c8d6-213d-712d-8eb3-90a1e8509274', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0006782819999671119,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}', 923);
INSERT INTO released.rota_links VALUES ('01a2c8d6-213d-712d-8eb3-90a1e8509274', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 924);
INSERT INTO released.rota_links VALUES ('01a2c8d6-213d-781d-9eec-af93509fb3f5', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 928);
INSERT INTO released.rota_links VALUES ('01a2c8d6-213d-781d-9eec-af93509fb3f5', 'payseen0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"error":{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0011785709999685423,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}}', 929);
INSERT INTO released.rota_links VALUES ('01a2c8d6-213d-781d-9eec-af93509fb3f5', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":1767615000000000}', 930);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'postedlineevent-1', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 961);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'line #1signal0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":253370764800000000,"message":1}', 969);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'line #1signal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"read"', 961);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'line #2signal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000,"message":1}', 972);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215d-793c-b9e3-77b95a50b15c', 'play', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"play 2"  	       			 		  				   	 				      	  	   	  		     		    		   	   	 		 		    	 	  	 		 		 	 			 	  			    	 		     	 		 	  	 ', 981);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215d-793c-b9e3-77b95a50b15c', 'break', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 982);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'postedline', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 961);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'postedlineevent-2', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, NULL, 1022);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'lineinbox0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"unread"', 1022);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205e-7813-b118-621ea8a9e905', 'wordsstream0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",229,"is",1]', 842);
INSERT INTO released.rota_links VALUES ('01a2c8d6-2059-7c93-bd5a-f70f89e69216', 'goexpects0', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"name":"str","shape":{"kind":"str"}}', 872);
INSERT INTO released.rota_links VALUES ('01a2c8d6-205a-7ab5-a22b-943a0d313e70', 'rejectseen0', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"waits":true}', 877);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-737f-88b0-2f50be39f329', 'travel', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767615000000000}', 965);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215c-7e65-817f-58ab3699c1d8', 'line #2expects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 971);
INSERT INTO released.rota_links VALUES ('01a2c8d6-215f-70e8-bc4f-6431ba93f2bf', '', 1, '01a2c8d6-215e-7bb8-97b6-0e4891c616c7', true, false, 'counted', 'failed', NULL, 'sold out', NULL, 992);
INSERT INTO released.rota_logs VALUES ('01a2c8d6-211e-7574-9d53-91e1bda1a367', 1, 1, '[[0,0,"","","{\"leader\":\"01a2c8d6-2122-76cb-9009-09c6f2468de9\",\"claim\":1,\"size\":3}"]]');
INSERT INTO released.rota_logs VALUES ('01a2c8d6-2122-76cb-9009-09c6f2468de9', 1, 1, '[[0,0,"","","{\"leader\":\"01a2c8d6-2122-76cb-9009-09c6f2468de9\",\"claim\":1,\"size\":3,\"items\":[\"01a2c8d6-211e-7574-9d53-91e1bda1a367\",\"01a2c8d6-2121-7ffb-8bcb-a0e1af7bb3e5\",\"01a2c8d6-2122-76cb-9009-09c6f2468de9\"]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2c8d6-2121-7ffb-8bcb-a0e1af7bb3e5', 1, 1, '[[0,0,"","","{\"leader\":\"01a2c8d6-2122-76cb-9009-09c6f2468de9\",\"claim\":1,\"size\":3,\"items\":[\"01a2c8d6-211e-7574-9d53-91e1bda1a367\",\"01a2c8d6-2121-7ffb-8bcb-a0e1af7bb3e5\",\"01a2c8d6-2122-76cb-9009-09c6f2468de9\"],\"source\":[\"01a2c8d6-2121-7ffb-8bcb-a0e1af7bb3e5\",1]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2c8d6-2123-7559-9f67-fa3a521b0559', 1, 1, '[[1,1798665806127978,"INFO","stdout","hello, Ada"]]');
INSERT INTO released.rota_logs VALUES ('01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d', 1, 1, '[[0,0,"","","{\"leader\":\"01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d\",\"claim\":1,\"size\":2,\"items\":[\"01a2c8d6-2173-7540-85e0-7fe9af4b4266\",\"01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d\"],\"source\":[\"01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d\",1]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2c8d6-2173-7540-85e0-7fe9af4b4266', 1, 1, '[[0,0,"","","{\"leader\":\"01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d\",\"claim\":1,\"size\":2,\"items\":[\"01a2c8d6-2173-7540-85e0-7fe9af4b4266\",\"01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d\"],\"source\":[\"01a2c8d6-2173-7ed6-81dd-888e5fb5ed3d\",1]}"]]');
INSERT INTO released.rota_metrics VALUES ('version', 0, '[1767614400000000,"01a2c8d6-20f8-711b-8cd8-1ec2bb4b2a17"]');
INSERT INTO released.rota_metrics VALUES ('index', 0, '{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"13":1},6025,6025,6025],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"13":1},6204,6204,6204],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"15":1},14241,14241,14241],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"12":2},9198,4270,4928],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"14":1},7318,7318,7318],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"13":1},6401,6401,6401],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"13":1},5122,5122,5122],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"13":1},6439,6439,6439],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"11":1},3481,3481,3481],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"13":1},6386,6386,6386],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"3":1},230,230,230],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"13":1},6774,6774,6774],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"14":1},7267,7267,7267],[{"0":1},0,0,0],0,0,0,0]]],"writers":{}}');
INSERT INTO released.rota_metrics VALUES ('[60]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"13":7,"15":1,"12":2,"14":2,"11":1,"3":1},85086,230,14241],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"13":7,"15":1,"12":2,"14":2,"11":1,"3":1},85086,230,14241],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"13":7,"15":1,"12":2,"14":2,"11":1,"3":1},85086,230,14241],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"13":7,"15":1,"12":2,"14":2,"11":1,"3":1},85086,230,14241],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6025,6025,6025],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6025,6025,6025],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6204,6204,6204],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6204,6204,6204],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},14241,14241,14241],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},14241,14241,14241],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"12":2},9198,4270,4928],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"12":2},9198,4270,4928],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},7318,7318,7318],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},7318,7318,7318],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6401,6401,6401],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6401,6401,6401],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},5122,5122,5122],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},5122,5122,5122],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6439,6439,6439],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6439,6439,6439],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"11":1},3481,3481,3481],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"11":1},3481,3481,3481],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6386,6386,6386],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6386,6386,6386],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"3":1},230,230,230],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"3":1},230,230,230],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6774,6774,6774],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6774,6774,6774],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},7267,7267,7267],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},7267,7267,7267],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"unserved"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('pending', 184158186772297, '["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"0":1},93,93,93],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 125103808237106, '["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"12":1},3683,3683,3683],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"13":1},6980,6980,6980],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 149890215188007, '["",1,[[1767614400000000,"items","index",[2,0,1,0,0,0,0,[{"4":3},936,312,312],[{"0":3},0,0,0],1,3,0,1767614400999999]],[1767614400000000,"greetings","greet",[1,0,0,0,0,0,0,[{"3":1},224,224,224],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 117017200562530, '["",1,[[1767614400000000,"strict","paid",[0,0,0,1,0,0,0,[{"10":1},2483,2483,2483],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined",[0,0,0,1,0,0,0,[{"10":1},2195,2195,2195],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined_unread",[0,0,0,1,0,0,0,[{"13":1},5955,5955,5955],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"unserved"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('audit', 1767614400000000, '{"at":1767614400000000,"user":"ops","source":"cli","action":"edit","description":"changed 1 job","jobs":1,"ids":["01a2c8d6-2136-71c7-9c1a-9247e41602cc"]}');
INSERT INTO released.rota_metrics VALUES ('audit-jobs-12', 1767614400000000, '["9247e41602cc"]');
INSERT INTO released.rota_metrics VALUES ('pending', 149814561805704, '["",1,[[1767614400000000,"stage","tour",[0,0,0,1,0,0,0,[{"10":1},2479,2479,2479],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","chat",[0,0,0,1,0,0,0,[{"12":1},4496,4496,4496],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","season",[0,0,0,2,0,0,0,[{"10":2},4473,2130,2343],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"stage","receipt",[1,0,0,0,0,0,0,[{"0":1},38,38,38],[{"0":1},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"tickets","ticket",[4,1,0,0,0,0,0,[{"0":4,"1":1},270,26,150],[{"0":5},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"seats","seat",[0,0,2,0,0,0,0,[{"2":2},358,179,179],[{"0":2},0,0,0],1,2,0,0]],[1767614400000000,"sales","sell",[2,0,0,0,0,0,0,[{"0":2},68,32,36],[{"0":2},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO released.rota_migrations VALUES (1, '0001_tables', 1798665805820254, 2);
INSERT INTO released.rota_migrations VALUES (2, '0002_limits', 1798665805826787, 2);
INSERT INTO released.rota_migrations VALUES (3, '0003_queues', 1798665805828090, 2);
INSERT INTO released.rota_migrations VALUES (4, '0004_context', 1798665805828643, 2);
INSERT INTO released.rota_migrations VALUES (5, '0005_trouble', 1798665805828959, 2);
INSERT INTO released.rota_migrations VALUES (6, '0006_needs', 1798665805829442, 2);
INSERT INTO released.rota_migrations VALUES (7, '0007_places', 1798665805833027, 2);
INSERT INTO released.rota_migrations VALUES (8, '0008_tallies', 1798665805834490, 2);
INSERT INTO released.rota_migrations VALUES (9, '0009_worker_limits', 1798665805835118, 2);
INSERT INTO released.rota_migrations VALUES (10, '0010_schedules', 1798665805836680, 2);
INSERT INTO released.rota_migrations VALUES (11, '0011_space_for_claims', 1798665805836990, 2);
INSERT INTO released.rota_migrations VALUES (12, '0012_history', 1798665805837950, 2);
INSERT INTO released.rota_migrations VALUES (13, '0013_finished_counts', 1798665805841801, 2);
INSERT INTO released.rota_migrations VALUES (14, '0014_expiry_and_debounce', 1798665805843606, 2);
INSERT INTO released.rota_migrations VALUES (15, '0015_wakeups', 1798665805843878, 2);
INSERT INTO released.rota_migrations VALUES (16, '0016_workflows', 1798665805849461, 2);
INSERT INTO released.rota_migrations VALUES (17, '0017_starts', 1798665805850129, 2);
INSERT INTO released.rota_migrations VALUES (18, '0018_counter_search_path', 1798665805850877, 2);
INSERT INTO released.rota_migrations VALUES (19, '0019_watches', 1798665805852829, 2);
INSERT INTO released.rota_migrations VALUES (20, '0020_enqueue_function', 1798665805854719, 2);
INSERT INTO released.rota_migrations VALUES (21, '0021_changed_by', 1798665805858677, 2);
INSERT INTO released.rota_migrations VALUES (22, '0022_stored_schedules', 1798665805861355, 2);
INSERT INTO released.rota_migrations VALUES (23, '0023_declared_at_most_once', 1798665805862020, 2);
INSERT INTO released.rota_migrations VALUES (24, '0024_signals', 1798665805864002, 2);
INSERT INTO released.rota_migrations VALUES (25, '0025_sharing', 1798665805867251, 2);
INSERT INTO released.rota_migrations VALUES (26, '0026_any_locale', 1798665805868597, 2);
INSERT INTO released.rota_migrations VALUES (27, '0027_job_logs', 1798665805871140, 2);
INSERT INTO released.rota_migrations VALUES (28, '0028_fleets', 1798665805874374, 2);
INSERT INTO released.rota_migrations VALUES (29, '0029_batches', 1798665805875706, 2);
INSERT INTO released.rota_migrations VALUES (30, '0030_losses', 1798665805876487, 2);
INSERT INTO released.rota_migrations VALUES (31, '0031_permit_ids', 1798665805877454, 2);
INSERT INTO released.rota_migrations VALUES (32, '0032_versions', 1798665805879152, 2);
INSERT INTO released.rota_migrations VALUES (33, '0033_lasting_keys', 1798665805885750, 2);
INSERT INTO released.rota_migrations VALUES (34, '0034_key_sizes_and_retention', 1798665805890590, 34);
INSERT INTO released.rota_rooms VALUES ('sales', '"acme"', 1767614400000000, 1767618060000000, NULL, 1767614460000000, 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_rooms VALUES ('sales', '"other"', 1767614400000000, 1767621600000000, NULL, 1767618000000000, 1767614400000000, NULL, NULL, NULL);
INSERT INTO released.rota_stored_schedules VALUES ('digest', 'default', 1767615300000000, 'c0b12e6ce32df9b3', '{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"queue\":\"digests\"}","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"c0b12e6ce32df9b3"}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'bounded', 1767729600000000, '011aa734473d3ba5', '{"state":{"task":"show","name":"bounded","cron":"0 20 * * * from 2026-01-06T12:00:00+00:00 until 2026-01-08T12:00:00+00:00","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767729600000000,"keep_until":1768334400000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"bounded\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"011aa734473d3ba5"}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'zoned', 1774699200000000, 'f35e3975f8263968', '{"state":{"task":"show","name":"zoned","cron":"@every 1d in Europe/Berlin from 2026-03-28T12:00:00+00:00","zone":"Europe/Berlin","worker":"","settled_at":1767614400000000,"next_at":1774699200000000,"keep_until":1775304000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"zoned\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"f35e3975f8263968"}');
INSERT INTO released.rota_stored_schedules VALUES ('show', 'once', 1767643200000000, 'd4c3817c7cd25e8b', '{"state":{"task":"show","name":"once","cron":"0 20 * * *","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767643200000000,"keep_until":1768248000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"once\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"once","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":253370764800000000,"request":null},"catch_up":3600000000,"revision":"d4c3817c7cd25e8b"}');
INSERT INTO released.rota_tasks VALUES ('caught', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('chat', 'stage', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('concurrent', 'default', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('crash', 'crashes', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('declined', 'strict', 0, 5, NULL, false, NULL);
INSERT INTO released.rota_tasks VALUES ('declined_unread', 'strict', 0, 5, NULL, false, NULL);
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
