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
    if tg_table_name <> lower('ROTA_HISTORY') or not exists (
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
CREATE FUNCTION released.rota_enqueue(task text, args jsonb DEFAULT '{}'::jsonb, queue text DEFAULT NULL::text, priority integer DEFAULT NULL::integer, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, delay interval DEFAULT NULL::interval, key text DEFAULT NULL::text, max_attempts integer DEFAULT NULL::integer) RETURNS uuid
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'released', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$ #variable_conflict use_column
    <<job>> declare
    created constant bigint := extract(epoch from statement_timestamp()) * 1000000;
    start constant timestamptz := coalesce(run_at, statement_timestamp() + delay, statement_timestamp());
    declared record;
    option record;
    due bigint;
    tick bigint;
    id uuid;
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
    perform pg_notify(left(wake_channel, 13), '')
    from (
        (select wake_channel from ROTA_WORKERS
         where asleep and wake_channel is not null and lease_until > created order by lease_until desc limit 1)
        union all
        select wake_channel from ROTA_WORKERS where asleep and wake_channel is not null
        limit 1
    ) as idle;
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
    error_trace text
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
    CONSTRAINT rota_jobs_state_check CHECK ((state = ANY (ARRAY['scheduled'::text, 'queued'::text, 'held'::text])))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', autovacuum_vacuum_cost_delay='0', fillfactor='40');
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
    id bigint NOT NULL,
    name text NOT NULL,
    key text NOT NULL,
    taken integer NOT NULL,
    jobs jsonb NOT NULL,
    adopted boolean DEFAULT false NOT NULL,
    number bigint,
    oldest bigint
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');
ALTER TABLE released.rota_places ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME released.rota_places_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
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
    at_most_once boolean DEFAULT false NOT NULL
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
    excluded text
)
WITH (fillfactor='20', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='200', autovacuum_vacuum_cost_delay='0');
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1c6-71bb-a7cf-a626983a9ed1', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 9200, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1ca-7649-9a24-e7bb763aa839', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 10328, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1cb-7863-8bc6-f4dfc215ac76', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 8294, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1cc-7685-87b2-839cf7afd033', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 5792, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1cd-7442-9bf9-2bc479d30ebd', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 4766, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1cd-7ef7-a5c3-8b15c054efa3', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 7542, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1ce-7967-8470-7e2ab1a8d139', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 11365, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1cf-727a-bc2a-c114e404cfa2', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 9364, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1cf-7ada-b1de-15918c06e87d', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 9424, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1d0-72a9-b397-f344e7881716', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 15494, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1d0-7a4c-99b0-048901fc1c1e', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 6337, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1d1-7323-ae5c-32887cc3ca10', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 6689, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d213-72bc-b46a-f0f32026d340', 1, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'failed', 230, 'rota.signals.Abandon', 'negative', 'Traceback (most recent call last):
  File "/tmp/tmpmyg2twr8/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative');
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1cd-7442-9bf9-2bc479d30ebd', 2, 1, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 'snoozed', 6726, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1cd-7ef7-a5c3-8b15c054efa3', 2, 1, '01a2b6fd-d2ae-7002-8743-33b3d99455b9', 1767614400000000, 'snoozed', 3283, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b6fd-d1ce-7967-8470-7e2ab1a8d139', 2, 1, '01a2b6fd-d2ae-7002-8743-33b3d99455b9', 1767614400000000, 'snoozed', 13924, NULL, NULL, NULL);
INSERT INTO released.rota_finished_counts VALUES ('default', 'square', 'failed', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('parts', 'square', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_history VALUES ('01a2b6fd-d213-72bc-b46a-f0f32026d340', 'square', 'default', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":-1}', NULL, false, '01a2b6fd-d1d1-7aeb-920a-9c66509b59a7', 1767614400000000, 1767614400000000, 230, NULL, 'negative', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2b6fd-d1f3-733c-9592-e800401317c0', 'square', 'parts', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":2}', NULL, false, '01a2b6fd-d29c-7286-838c-80d45486f716', 1767614400000000, 1767614400000000, 175, '4', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1c6-71bb-a7cf-a626983a9ed1', 'sleep', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 771, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1cd-7ef7-a5c3-8b15c054efa3', 'signal', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 861, true, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1f3-73d5-81c6-73e1b5aeb4b4', 'square', 'parts', '{"n":3}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 774, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d20b-78de-b567-c18512d86171', 'square', 'unserved', '{"n":5}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 785, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d202-7c12-8792-94978e76b700', 'square', 'later', '{"n":4}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 780, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1cb-7863-8bc6-f4dfc215ac76', 'gather_in_time', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 781, true, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1cf-727a-bc2a-c114e404cfa2', 'caught', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 808, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1cc-7685-87b2-839cf7afd033', 'gather_too_late', 'default', '{}', 0, 1767614700000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 786, true, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1d0-72a9-b397-f344e7881716', 'threads', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 821, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1cf-7ada-b1de-15918c06e87d', 'concurrent', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 814, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1ca-7649-9a24-e7bb763aa839', 'gather', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 775, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1d1-7323-ae5c-32887cc3ca10', 'stream', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 834, true, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1d0-7a4c-99b0-048901fc1c1e', 'nested', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 828, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1cd-7442-9bf9-2bc479d30ebd', 'gather_failed', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 844, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b6fd-d1ce-7967-8470-7e2ab1a8d139', 'race', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 866, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1c6-71bb-a7cf-a626983a9ed1', 'charge', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"charge"', 769);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1c6-71bb-a7cf-a626983a9ed1', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 770);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1ca-7649-9a24-e7bb763aa839', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":2,"task square":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}', 774);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1ca-7649-9a24-e7bb763aa839', 'squares', 2, '01a2b6fd-d1f3-73d5-81c6-73e1b5aeb4b4', false, true, 'open', NULL, NULL, NULL, NULL, 774);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cb-7863-8bc6-f4dfc215ac76', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767618000000000}', 779);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cb-7863-8bc6-f4dfc215ac76', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"99P3OI9f.0":0}', 780);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cb-7863-8bc6-f4dfc215ac76', 'squares', 1, '01a2b6fd-d202-7c12-8792-94978e76b700', false, true, 'open', NULL, NULL, NULL, NULL, 780);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cc-7685-87b2-839cf7afd033', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767614700000000}', 784);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cc-7685-87b2-839cf7afd033', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"4j__WFPn.0":0}', 785);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cc-7685-87b2-839cf7afd033', 'squares', 1, '01a2b6fd-d20b-78de-b567-c18512d86171', false, true, 'open', NULL, NULL, NULL, NULL, 785);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7442-9bf9-2bc479d30ebd', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":1,"task square":0,"WwS1I_-H.0":0}', 789);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7ef7-a5c3-8b15c054efa3', 'draft', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"draft"', 793);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7ef7-a5c3-8b15c054efa3', 'firstsignal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":253370764800000000}', 794);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1ce-7967-8470-7e2ab1a8d139', 'approvesignal0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":253370764800000000}', 798);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1ce-7967-8470-7e2ab1a8d139', 'rejectsignal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":253370764800000000}', 799);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cf-727a-bc2a-c114e404cfa2', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]}}]},"seconds":0.0009559160000662814}', 803);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cf-727a-bc2a-c114e404cfa2', 'invoice', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"invoice"', 804);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cf-727a-bc2a-c114e404cfa2', 'notifyerror0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"classes":[["builtins","ExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]]}]]]],"attributes":{"message":["json","both"],"exceptions":["tuple",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]]}]]]},"seconds":0.004942634999906659}', 805);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cf-727a-bc2a-c114e404cfa2', 'call', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"call"', 806);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cf-727a-bc2a-c114e404cfa2', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 807);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cf-7ada-b1de-15918c06e87d', 'fast', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"fast"', 811);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cf-7ada-b1de-15918c06e87d', 'slow', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"slow"', 812);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cf-7ada-b1de-15918c06e87d', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":1767615000000000}', 813);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d0-72a9-b397-f344e7881716', 'page 1', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"page 1"', 817);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d0-72a9-b397-f344e7881716', 'page 3', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"page 3"', 818);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d0-72a9-b397-f344e7881716', 'page 2', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"page 2"', 819);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d0-72a9-b397-f344e7881716', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 820);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d0-7a4c-99b0-048901fc1c1e', 'pick', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"pick"', 824);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d0-7a4c-99b0-048901fc1c1e', 'finished', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"pick"', 825);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d0-7a4c-99b0-048901fc1c1e', 'pack', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"pack"', 826);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d0-7a4c-99b0-048901fc1c1e', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 827);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d1-7323-ae5c-32887cc3ca10', 'wordsstream0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",115,"tea"]', 831);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d1-7323-ae5c-32887cc3ca10', 'wordsstream0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",229,"is"]', 831);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d1-7323-ae5c-32887cc3ca10', 'begin', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"tea is"', 832);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1d1-7323-ae5c-32887cc3ca10', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":253370764800000000}', 833);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7442-9bf9-2bc479d30ebd', 'squares', 1, '01a2b6fd-d213-72bc-b46a-f0f32026d340', false, true, 'counted', 'failed', NULL, 'negative', NULL, 837);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7442-9bf9-2bc479d30ebd', 'squareserror0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2b6fd-d213-72bc-b46a-f0f32026d340 failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2b6fd-d213-72bc-b46a-f0f32026d340 failed: negative"]],"seconds":0.0017656170000464044}', 841);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7442-9bf9-2bc479d30ebd', 'refund', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"refund"', 842);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7442-9bf9-2bc479d30ebd', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 843);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1ca-7649-9a24-e7bb763aa839', 'squares', 1, '01a2b6fd-d1f3-733c-9592-e800401317c0', false, true, 'counted', 'succeeded', NULL, NULL, '4', 852);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7ef7-a5c3-8b15c054efa3', 'firstsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '1', 856);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1ce-7967-8470-7e2ab1a8d139', 'rejectsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"too dear"', 857);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1cd-7ef7-a5c3-8b15c054efa3', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":1767618000000000}', 860);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1ce-7967-8470-7e2ab1a8d139', 'rejectseen0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, 'null', 864);
INSERT INTO released.rota_links VALUES ('01a2b6fd-d1ce-7967-8470-7e2ab1a8d139', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 865);
INSERT INTO released.rota_metrics VALUES ('version', 0, '[1767614400000000,"01a2b6fd-d293-7157-9347-82a4de3f17b1"]');
INSERT INTO released.rota_metrics VALUES ('index', 0, '{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"14":1},9364,9364,9364],[{"0":1},0,0,0]]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"14":1},9424,9424,9424],[{"0":1},0,0,0]]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"15":1},10328,10328,10328],[{"0":1},0,0,0]]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"12":1,"13":1},11492,4766,6726],[{"0":2},0,0,0]]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"14":1},8294,8294,8294],[{"0":1},0,0,0]]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"13":1},5792,5792,5792],[{"0":1},0,0,0]]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"13":1},6337,6337,6337],[{"0":1},0,0,0]]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"15":1},11365,11365,11365],[{"0":1},0,0,0]]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"14":1},7542,7542,7542],[{"0":1},0,0,0]]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"14":1},9200,9200,9200],[{"0":1},0,0,0]]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"3":1},230,230,230],[{"0":1},0,0,0]]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"13":1},6689,6689,6689],[{"0":1},0,0,0]]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"16":1},15494,15494,15494],[{"0":1},0,0,0]]]],"writers":{}}');
INSERT INTO released.rota_metrics VALUES ('[60]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"14":5,"15":2,"12":1,"13":4,"3":1,"16":1},111551,230,15494],[{"0":14},0,0,0]],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"14":5,"15":2,"12":1,"13":4,"3":1,"16":1},111551,230,15494],[{"0":14},0,0,0]],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"14":5,"15":2,"12":1,"13":4,"3":1,"16":1},111551,230,15494],[{"0":14},0,0,0]],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"14":5,"15":2,"12":1,"13":4,"3":1,"16":1},111551,230,15494],[{"0":14},0,0,0]],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},9364,9364,9364],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},9364,9364,9364],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},9424,9424,9424],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},9424,9424,9424],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},10328,10328,10328],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},10328,10328,10328],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"12":1,"13":1},11492,4766,6726],[{"0":2},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"12":1,"13":1},11492,4766,6726],[{"0":2},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},8294,8294,8294],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},8294,8294,8294],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},5792,5792,5792],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},5792,5792,5792],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6337,6337,6337],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6337,6337,6337],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},11365,11365,11365],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},11365,11365,11365],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},7542,7542,7542],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},7542,7542,7542],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},9200,9200,9200],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},9200,9200,9200],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"3":1},230,230,230],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"3":1},230,230,230],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6689,6689,6689],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6689,6689,6689],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"16":1},15494,15494,15494],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"16":1},15494,15494,15494],[{"0":1},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"unserved"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"unserved"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('pending', 70692562500415, '["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"2":1},175,175,175],[{"0":1},0,0,0]]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 57806108396598, '["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"11":1},3283,3283,3283],[{"0":1},0,0,0]]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"15":1},13924,13924,13924],[{"0":1},0,0,0]]]]]');
INSERT INTO released.rota_migrations VALUES (1, '0001_tables', 1798366417289810, 2);
INSERT INTO released.rota_migrations VALUES (2, '0002_limits', 1798366417295099, 2);
INSERT INTO released.rota_migrations VALUES (3, '0003_queues', 1798366417296151, 2);
INSERT INTO released.rota_migrations VALUES (4, '0004_context', 1798366417296715, 2);
INSERT INTO released.rota_migrations VALUES (5, '0005_trouble', 1798366417297029, 2);
INSERT INTO released.rota_migrations VALUES (6, '0006_needs', 1798366417297482, 2);
INSERT INTO released.rota_migrations VALUES (7, '0007_places', 1798366417300565, 2);
INSERT INTO released.rota_migrations VALUES (8, '0008_tallies', 1798366417301765, 2);
INSERT INTO released.rota_migrations VALUES (9, '0009_worker_limits', 1798366417302387, 2);
INSERT INTO released.rota_migrations VALUES (10, '0010_schedules', 1798366417303775, 2);
INSERT INTO released.rota_migrations VALUES (11, '0011_space_for_claims', 1798366417304190, 2);
INSERT INTO released.rota_migrations VALUES (12, '0012_history', 1798366417305351, 2);
INSERT INTO released.rota_migrations VALUES (13, '0013_finished_counts', 1798366417310457, 2);
INSERT INTO released.rota_migrations VALUES (14, '0014_expiry_and_debounce', 1798366417312460, 2);
INSERT INTO released.rota_migrations VALUES (15, '0015_wakeups', 1798366417312854, 2);
INSERT INTO released.rota_migrations VALUES (16, '0016_workflows', 1798366417320732, 2);
INSERT INTO released.rota_migrations VALUES (17, '0017_starts', 1798366417321655, 2);
INSERT INTO released.rota_migrations VALUES (18, '0018_counter_search_path', 1798366417322582, 2);
INSERT INTO released.rota_migrations VALUES (19, '0019_watches', 1798366417325077, 2);
INSERT INTO released.rota_migrations VALUES (20, '0020_enqueue_function', 1798366417327419, 2);
INSERT INTO released.rota_migrations VALUES (21, '0021_changed_by', 1798366417332281, 2);
INSERT INTO released.rota_migrations VALUES (22, '0022_stored_schedules', 1798366417335529, 2);
INSERT INTO released.rota_migrations VALUES (23, '0023_declared_at_most_once', 1798366417336169, 2);
INSERT INTO released.rota_migrations VALUES (24, '0024_signals', 1798366417338453, 2);
INSERT INTO released.rota_migrations VALUES (25, '0025_sharing', 1798366417341163, 24);
INSERT INTO released.rota_stored_schedules VALUES ('digest', 'default', 1767615300000000, '15c2d50ecfe1e8bd', '{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null},"catch_up":3600000000,"revision":"15c2d50ecfe1e8bd"}');
INSERT INTO released.rota_tasks VALUES ('caught', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('concurrent', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('digest', 'digests', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('gather', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('gather_failed', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('gather_in_time', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('gather_too_late', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('nested', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('race', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('signal', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('sleep', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('square', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('stream', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('threads', 'default', 0, 5, NULL, false);
SELECT pg_catalog.setval('released.rota_places_id_seq', 1, false);
ALTER TABLE ONLY released.rota_attempts
    ADD CONSTRAINT rota_attempts_pkey PRIMARY KEY (job, claim);
ALTER TABLE ONLY released.rota_history
    ADD CONSTRAINT rota_history_pkey PRIMARY KEY (id);
ALTER TABLE ONLY released.rota_jobs
    ADD CONSTRAINT rota_jobs_pkey PRIMARY KEY (id);
ALTER TABLE ONLY released.rota_limits
    ADD CONSTRAINT rota_limits_pkey PRIMARY KEY (name);
ALTER TABLE ONLY released.rota_links
    ADD CONSTRAINT rota_links_pkey PRIMARY KEY (job, name, n);
ALTER TABLE ONLY released.rota_metrics
    ADD CONSTRAINT rota_metrics_pkey PRIMARY KEY (series, "position");
ALTER TABLE ONLY released.rota_migrations
    ADD CONSTRAINT rota_migrations_pkey PRIMARY KEY (version);
ALTER TABLE ONLY released.rota_places
    ADD CONSTRAINT rota_places_pkey PRIMARY KEY (id);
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
CREATE UNIQUE INDEX rota_jobs_key ON released.rota_jobs USING btree (key, task) WHERE (key IS NOT NULL);
CREATE INDEX rota_jobs_ready ON released.rota_jobs USING btree (queue, priority DESC, due, id) WHERE (state = 'queued'::text);
CREATE INDEX rota_jobs_ready_fair ON released.rota_jobs USING btree (queue, priority, fair, due, id) WHERE (((state || ''::text) = 'queued'::text) AND (fair IS NOT NULL));
CREATE INDEX rota_jobs_scheduled ON released.rota_jobs USING btree (due) WHERE (state = 'scheduled'::text);
CREATE INDEX rota_jobs_sequence ON released.rota_jobs USING btree (sequence, ticket) WHERE (sequence IS NOT NULL);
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
