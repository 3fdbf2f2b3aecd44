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
CREATE FUNCTION released.rota_enqueue(task text, args jsonb DEFAULT '{}'::jsonb, queue text DEFAULT NULL::text, priority integer DEFAULT NULL::integer, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, delay interval DEFAULT NULL::interval, key text DEFAULT NULL::text, max_attempts integer DEFAULT NULL::integer) RETURNS uuid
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
    leads boolean,
    losses integer DEFAULT 0 NOT NULL,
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
    excluded text,
    poll bigint,
    notify boolean
)
WITH (fillfactor='20', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='200', autovacuum_vacuum_cost_delay='0');
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9331-789b-b225-b33052da6f0f', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 19136, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-933b-79f9-8841-26cf23c5ebb8', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 20174, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-933d-7a47-b1a6-a55137d82f7a', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 11902, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-933f-77fc-a57b-c958c7f209e1', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 8854, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9341-78c0-bc63-6fc89afc06cd', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 7569, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 6250, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 29766, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9346-7f02-b19e-18a00e2a72e1', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 11224, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9348-7ac0-a49c-eab385357d68', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 31895, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-934a-774d-a58d-1a6bb92da56a', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 123271, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 11257, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-934d-7cc0-874c-07c8305108b2', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 16878, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-93c3-7e69-99dd-4daff06626ce', 1, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'failed', 437, 'rota.signals.Abandon', 'negative', 'Traceback (most recent call last):
  File "/tmp/tmplrvab4e_/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative');
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9341-78c0-bc63-6fc89afc06cd', 2, 1, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 'snoozed', 9190, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 2, 1, '01a2c44f-9543-79c0-ae63-40a6adea9426', 1767614400000000, 'snoozed', 9155, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 2, 1, '01a2c44f-9543-79c0-ae63-40a6adea9426', 1767614400000000, 'snoozed', 33016, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-9590-7045-840c-13e2c6cd38d6', 1, 1, '01a2c44f-9596-7b9e-8bdc-6931e982acda', 1767614400000000, 'again', 507, 'OSError', 'busy', 'OSError: busy');
INSERT INTO released.rota_attempts VALUES ('01a2c44f-95cf-7fe8-aa55-64aa813d1f80', 1, 1, '01a2c44f-95d3-775c-b83d-9bc55226b1e5', 1767614400000000, 'snoozed', 4830, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-95d1-75ea-b51e-c0892241acc6', 1, 1, '01a2c44f-95d3-775c-b83d-9bc55226b1e5', 1767614400000000, 'snoozed', 5277, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-95d2-7765-8e33-19bb8bffd172', 1, 1, '01a2c44f-95d3-775c-b83d-9bc55226b1e5', 1767614400000000, 'snoozed', 27418, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2c44f-960e-796c-b32c-085eddeac8f1', 1, 1, '00000000-0000-0000-0000-000000000001', 1767614400001000, 'lost', 1000, 'WorkerLost', 'worker lost: the lease of crashed 1 (00000000-0000-0000-0000-000000000001) ran out', '');
INSERT INTO released.rota_attempts VALUES ('01a2c44f-960e-796c-b32c-085eddeac8f1', 2, 2, '00000000-0000-0000-0000-000000000002', 1767614400002000, 'lost', 1000, 'WorkerLost', 'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out', '');
INSERT INTO released.rota_finished_counts VALUES ('default', 'square', 'failed', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('parts', 'square', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('items', 'index', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('items', 'index', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('greetings', 'greet', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_history VALUES ('01a2c44f-93c3-7e69-99dd-4daff06626ce', 'square', 'default', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":-1}', NULL, false, '01a2c44f-934f-7288-9ed3-fe6cdd23d578', 1767614400000000, 1767614400000000, 437, NULL, 'negative', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c44f-9391-711f-b57d-585e7eca164b', 'square', 'parts', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":2}', NULL, false, '01a2c44f-9526-7620-bb96-62730e312aa2', 1767614400000000, 1767614400000000, 206, '4', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c44f-9591-73ac-ad9a-9949899255a5', 'index', 'items', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"words":"read"}', NULL, false, '01a2c44f-9596-7b9e-8bdc-6931e982acda', 1767614400000000, 1767614400000000, 507, '"READ"', NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c44f-9587-7175-9b98-16fa14bc6017', 'index', 'items', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"words":"rated"}', NULL, false, '01a2c44f-9596-7b9e-8bdc-6931e982acda', 1767614400000000, 1767614400000000, 507, '"RATED"', NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2c44f-9593-772a-bd2d-e76e3b827da2', 'greet', 'greetings', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"name":"Ada"}', NULL, false, '01a2c44f-9596-7b9e-8bdc-6931e982acda', 1767614400000000, 1767614400000000, 415, '"Ada"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-933f-77fc-a57b-c958c7f209e1', 'gather_too_late', 'default', '{}', 0, 1767614700000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 788, true, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-9331-789b-b225-b33052da6f0f', 'sleep', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 773, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 'nested', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 837, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-9391-71f1-a6aa-53c4dd3fa65f', 'square', 'parts', '{"n":3}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 776, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-93aa-7103-8e3b-d7857528a638', 'square', 'later', '{"n":4}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 782, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-934d-7cc0-874c-07c8305108b2', 'stream', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 845, true, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-933d-7a47-b1a6-a55137d82f7a', 'gather_in_time', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 783, true, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-93b8-7aea-87c4-5f96a1683cb3', 'square', 'unserved', '{"n":5}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 787, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-9346-7f02-b19e-18a00e2a72e1', 'caught', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 812, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-9348-7ac0-a49c-eab385357d68', 'concurrent', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 819, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-934a-774d-a58d-1a6bb92da56a', 'threads', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 827, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 'signal', 'default', '{}', 0, 1767618000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 873, true, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-933b-79f9-8841-26cf23c5ebb8', 'gather', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, 777, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-9341-78c0-bc63-6fc89afc06cd', 'gather_failed', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 855, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-9590-7045-840c-13e2c6cd38d6', 'index', 'items', '{"words":"retried"}', 0, 1767614430000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 0, 0, NULL, NULL, false, 'busy', NULL, NULL, NULL, '{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 894, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 'race', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 878, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95cf-7fe8-aa55-64aa813d1f80', 'paid', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 919, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95c1-7f20-bb08-f29a77d68dbd', 'index', 'items', '{"words":"pending"}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["3e7f1015aad5ce045b771d14b3d9267d",3,60000000]}', NULL, NULL, NULL, NULL, 1, 1767614460000000, NULL, NULL, NULL, NULL, 910, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95ba-7def-89e2-5923b33a82c0', 'index', 'items', '{"words":"waits"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 903, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95bc-737f-9295-6581df2567a3', 'index', 'items', '{"words":"waits too"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 904, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95bd-75ca-9091-ff2d9213df31', 'index', 'items', '{"words":"full"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 905, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95be-754f-af4e-63cbb7f6f8c8', 'index', 'items', '{"words":"fuller"}', 0, 1767614460000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 906, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95bf-7418-9aac-5d98ff916492', 'index', 'items', '{"words":"fullest"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 907, NULL, NULL, NULL, NULL, true, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95c0-73c0-92f6-3de190e3f3c3', 'index', 'items', '{"words":"delayed"}', 0, 1767618060000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"rota.batch":["4e732ddd976fb896d534e322c2930b2a",3,60000000]}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 908, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95d2-7765-8e33-19bb8bffd172', 'declined_unread', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 930, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95c1-721c-b358-6ed4b5c51678', 'greet', 'greetings', '{"name":"Grace"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL, 909, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-960e-796c-b32c-085eddeac8f1', 'crash', 'crashes', '{}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 2, 0, 0, NULL, NULL, false, 'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 941, NULL, NULL, NULL, NULL, NULL, 2);
INSERT INTO released.rota_jobs VALUES ('01a2c44f-95d1-75ea-b51e-c0892241acc6', 'declined', 'strict', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, 924, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO released.rota_links VALUES ('01a2c44f-9331-789b-b225-b33052da6f0f', 'charge', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"charge"
 			        	  			  		  ', 771);
INSERT INTO released.rota_links VALUES ('01a2c44f-9331-789b-b225-b33052da6f0f', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 772);
INSERT INTO released.rota_links VALUES ('01a2c44f-933b-79f9-8841-26cf23c5ebb8', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":2,"task square":0,"field n":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}', 776);
INSERT INTO released.rota_links VALUES ('01a2c44f-933b-79f9-8841-26cf23c5ebb8', 'squares', 2, '01a2c44f-9391-71f1-a6aa-53c4dd3fa65f', false, true, 'open', NULL, NULL, NULL, NULL, 776);
INSERT INTO released.rota_links VALUES ('01a2c44f-933d-7a47-b1a6-a55137d82f7a', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767618000000000}', 781);
INSERT INTO released.rota_links VALUES ('01a2c44f-933d-7a47-b1a6-a55137d82f7a', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"field n":0,"99P3OI9f.0":0}', 782);
INSERT INTO released.rota_links VALUES ('01a2c44f-933d-7a47-b1a6-a55137d82f7a', 'squares', 1, '01a2c44f-93aa-7103-8e3b-d7857528a638', false, true, 'open', NULL, NULL, NULL, NULL, 782);
INSERT INTO released.rota_links VALUES ('01a2c44f-933f-77fc-a57b-c958c7f209e1', 'squaresgather0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"until":1767614700000000}', 786);
INSERT INTO released.rota_links VALUES ('01a2c44f-933f-77fc-a57b-c958c7f209e1', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1,"task square":0,"field n":0,"4j__WFPn.0":0}', 787);
INSERT INTO released.rota_links VALUES ('01a2c44f-933f-77fc-a57b-c958c7f209e1', 'squares', 1, '01a2c44f-93b8-7aea-87c4-5f96a1683cb3', false, true, 'open', NULL, NULL, NULL, NULL, 787);
INSERT INTO released.rota_links VALUES ('01a2c44f-9341-78c0-bc63-6fc89afc06cd', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"jobs":1,"task square":0,"field n":0,"WwS1I_-H.0":0}', 791);
INSERT INTO released.rota_links VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 'draft', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"draft"
	 	    	    	   	 	  			', 795);
INSERT INTO released.rota_links VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 'firstexpects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"int","shape":{"kind":"int"}}', 796);
INSERT INTO released.rota_links VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 'firstsignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 797);
INSERT INTO released.rota_links VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 801);
INSERT INTO released.rota_links VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 'approvesignal0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":253370764800000000}', 802);
INSERT INTO released.rota_links VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 'rejectsignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 803);
INSERT INTO released.rota_links VALUES ('01a2c44f-9346-7f02-b19e-18a00e2a72e1', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]},"text":["same",null],"representation":["json","ConnectionResetError(104, ''reset'')"]}]},"seconds":0.0021343549999528477,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"digest":13551594}', 807);
INSERT INTO released.rota_links VALUES ('01a2c44f-9346-7f02-b19e-18a00e2a72e1', 'invoice', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"invoice"
	 	    	    	   	 	  			', 808);
INSERT INTO released.rota_links VALUES ('01a2c44f-9346-7f02-b19e-18a00e2a72e1', 'notifyerror0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"classes":[["builtins","ExceptionGroup"],["builtins","BaseExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]],"text":["same",null],"representation":["json","KeyError(''mail'')"]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]],"text":["same",null],"representation":["json","TimeoutError(''sms'')"]}]]]],"attributes":{"message":["json","both"]},"seconds":0.006889723999961461,"text":["same",null],"representation":["json","ExceptionGroup(''both'', [KeyError(''mail''), TimeoutError(''sms'')])"],"digest":13551594}', 809);
INSERT INTO released.rota_links VALUES ('01a2c44f-9346-7f02-b19e-18a00e2a72e1', 'call', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"call"
				 	 		   		   		 	   ', 810);
INSERT INTO released.rota_links VALUES ('01a2c44f-9346-7f02-b19e-18a00e2a72e1', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 811);
INSERT INTO released.rota_links VALUES ('01a2c44f-9348-7ac0-a49c-eab385357d68', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0,"began":{"slow\u001fbegan\u001f0":null}}', 815);
INSERT INTO released.rota_links VALUES ('01a2c44f-9348-7ac0-a49c-eab385357d68', 'fast', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"fast"
  					 			  	  		 	   	', 816);
INSERT INTO released.rota_links VALUES ('01a2c44f-9348-7ac0-a49c-eab385357d68', 'slow', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"slow"
			 			   		 	 			  	 		', 817);
INSERT INTO released.rota_links VALUES ('01a2c44f-9348-7ac0-a49c-eab385357d68', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 818);
INSERT INTO released.rota_links VALUES ('01a2c44f-934a-774d-a58d-1a6bb92da56a', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 822);
INSERT INTO released.rota_links VALUES ('01a2c44f-934a-774d-a58d-1a6bb92da56a', 'page 1', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"page 1"
  				  	 	  	 									', 823);
INSERT INTO released.rota_links VALUES ('01a2c44f-934a-774d-a58d-1a6bb92da56a', 'page 3', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"page 3"
  	 		 		 			    	 	 	  ', 824);
INSERT INTO released.rota_links VALUES ('01a2c44f-934a-774d-a58d-1a6bb92da56a', 'page 2', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '"page 2"
	  		  	  	  		 		 	 		 ', 825);
INSERT INTO released.rota_links VALUES ('01a2c44f-934a-774d-a58d-1a6bb92da56a', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 826);
INSERT INTO released.rota_links VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"inside":{"pick\u001ferror\u001f0":"finished\u001ferror\u001f0"}}', 830);
INSERT INTO released.rota_links VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 'pick', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '"pick"
	 	  		    	  	 	 	  		 ', 831);
INSERT INTO released.rota_links VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 'finished', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"pick"
		  			 		   						 	 	 ', 832);
INSERT INTO released.rota_links VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 'seen1', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"inside":{"pack\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}', 833);
INSERT INTO released.rota_links VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 'pack', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '"pack"
	  	  	   		  		 	 	 			', 834);
INSERT INTO released.rota_links VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 'seen2', 0, NULL, false, false, 'counted', 'succeeded', 6, NULL, '{"inside":{"cool off\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}', 835);
INSERT INTO released.rota_links VALUES ('01a2c44f-934c-7096-b895-13a2c86743ce', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 7, NULL, '{"until":1767615000000000}', 836);
INSERT INTO released.rota_links VALUES ('01a2c44f-934d-7cc0-874c-07c8305108b2', 'wordsstream0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",115,"tea",1]', 840);
INSERT INTO released.rota_links VALUES ('01a2c44f-934d-7cc0-874c-07c8305108b2', 'wordsstream0', 2, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '[1,"begin",229,"is",1]', 841);
INSERT INTO released.rota_links VALUES ('01a2c44f-934d-7cc0-874c-07c8305108b2', 'begin', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"tea is"
		   	 	   		  		   		 	', 842);
INSERT INTO released.rota_links VALUES ('01a2c44f-934d-7cc0-874c-07c8305108b2', 'goexpects0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"name":"str","shape":{"kind":"str"}}', 843);
INSERT INTO released.rota_links VALUES ('01a2c44f-934d-7cc0-874c-07c8305108b2', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":253370764800000000}', 844);
INSERT INTO released.rota_links VALUES ('01a2c44f-9341-78c0-bc63-6fc89afc06cd', 'squares', 1, '01a2c44f-93c3-7e69-99dd-4daff06626ce', false, true, 'counted', 'failed', NULL, 'negative', NULL, 848);
INSERT INTO released.rota_links VALUES ('01a2c44f-933b-79f9-8841-26cf23c5ebb8', 'squares', 1, '01a2c44f-9391-711f-b57d-585e7eca164b', false, true, 'counted', 'succeeded', NULL, NULL, '4', 863);
INSERT INTO released.rota_links VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 'goexpects0', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"name":"str","shape":{"kind":"str"}}', 871);
INSERT INTO released.rota_links VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 'rejectseen0', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"waits":true}', 876);
INSERT INTO released.rota_links VALUES ('01a2c44f-9341-78c0-bc63-6fc89afc06cd', 'squareserror0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c44f-93c3-7e69-99dd-4daff06626ce failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c44f-93c3-7e69-99dd-4daff06626ce failed: negative"]],"seconds":0.0037560879999318786,"text":["same",null],"representation":["json","GatherFailed(\"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c44f-93c3-7e69-99dd-4daff06626ce failed: negative\")"],"outcomes":{"1":["failed","negative"]}}', 852);
INSERT INTO released.rota_links VALUES ('01a2c44f-9341-78c0-bc63-6fc89afc06cd', 'refund', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '"refund"
  				   		 	 					 	   ', 853);
INSERT INTO released.rota_links VALUES ('01a2c44f-9341-78c0-bc63-6fc89afc06cd', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 4, NULL, '{"until":1767615000000000}', 854);
INSERT INTO released.rota_links VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 'firstsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '1', 867);
INSERT INTO released.rota_links VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 'rejectsignal0', 1, NULL, false, false, 'counted', 'succeeded', NULL, NULL, '"too dear"', 868);
INSERT INTO released.rota_links VALUES ('01a2c44f-9343-74b0-b84c-1a370f4a0276', 'gosignal0', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767618000000000}', 872);
INSERT INTO released.rota_links VALUES ('01a2c44f-9345-728e-99d1-c510ed7bd06a', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 5, NULL, '{"until":1767615000000000}', 877);
INSERT INTO released.rota_links VALUES ('01a2c44f-95c1-7f20-bb08-f29a77d68dbd', '', 1, '01a2c44f-95c1-721c-b358-6ed4b5c51678', true, false, 'open', NULL, NULL, NULL, NULL, 910);
INSERT INTO released.rota_links VALUES ('01a2c44f-95cf-7fe8-aa55-64aa813d1f80', 'pay', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, 'null
  				   	 	 					  	 	 ', 917);
INSERT INTO released.rota_links VALUES ('01a2c44f-95cf-7fe8-aa55-64aa813d1f80', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 918);
INSERT INTO released.rota_links VALUES ('01a2c44f-95d1-75ea-b51e-c0892241acc6', 'payerror0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0021095350000450708,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"digest":5144539}', 922);
INSERT INTO released.rota_links VALUES ('01a2c44f-95d1-75ea-b51e-c0892241acc6', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"until":1767615000000000}', 923);
INSERT INTO released.rota_links VALUES ('01a2c44f-95d2-7765-8e33-19bb8bffd172', 'seen0', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '{"seconds":0.0}', 927);
INSERT INTO released.rota_links VALUES ('01a2c44f-95d2-7765-8e33-19bb8bffd172', 'payseen0', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"error":{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0031456219999199675,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"digest":5144539}}', 928);
INSERT INTO released.rota_links VALUES ('01a2c44f-95d2-7765-8e33-19bb8bffd172', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":1767615000000000}', 929);
INSERT INTO released.rota_logs VALUES ('01a2c44f-9587-7175-9b98-16fa14bc6017', 1, 1, '[[0,0,"","","{\"leader\":\"01a2c44f-9591-73ac-ad9a-9949899255a5\",\"claim\":1,\"size\":3}"]]');
INSERT INTO released.rota_logs VALUES ('01a2c44f-9591-73ac-ad9a-9949899255a5', 1, 1, '[[0,0,"","","{\"leader\":\"01a2c44f-9591-73ac-ad9a-9949899255a5\",\"claim\":1,\"size\":3,\"items\":[\"01a2c44f-9587-7175-9b98-16fa14bc6017\",\"01a2c44f-9590-7045-840c-13e2c6cd38d6\",\"01a2c44f-9591-73ac-ad9a-9949899255a5\"]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2c44f-9590-7045-840c-13e2c6cd38d6', 1, 1, '[[0,0,"","","{\"leader\":\"01a2c44f-9591-73ac-ad9a-9949899255a5\",\"claim\":1,\"size\":3,\"items\":[\"01a2c44f-9587-7175-9b98-16fa14bc6017\",\"01a2c44f-9590-7045-840c-13e2c6cd38d6\",\"01a2c44f-9591-73ac-ad9a-9949899255a5\"],\"source\":[\"01a2c44f-9590-7045-840c-13e2c6cd38d6\",1]}"]]');
INSERT INTO released.rota_logs VALUES ('01a2c44f-9593-772a-bd2d-e76e3b827da2', 1, 1, '[[1,1798589879729348,"INFO","stdout","hello, Ada"]]');
INSERT INTO released.rota_metrics VALUES ('version', 0, '[1767614400000000,"01a2c44f-9515-7060-8a74-6ea868f1a719"]');
INSERT INTO released.rota_metrics VALUES ('index', 0, '{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"15":1},11224,11224,11224],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"18":1},31895,31895,31895],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"17":1},20174,20174,20174],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"14":2},16759,7569,9190],[{"0":2},0,0,0],0,0,0]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"15":1},11902,11902,11902],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"14":1},8854,8854,8854],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"15":1},11257,11257,11257],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"18":1},29766,29766,29766],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"13":1},6250,6250,6250],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"16":1},19136,19136,19136],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"5":1},437,437,437],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"16":1},16878,16878,16878],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"22":1},123271,123271,123271],[{"0":1},0,0,0],0,0,0]]],"writers":{}}');
INSERT INTO released.rota_metrics VALUES ('[60]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"15":3,"18":2,"17":1,"14":3,"13":1,"16":2,"5":1,"22":1},307803,437,123271],[{"0":14},0,0,0],0,0,0],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"15":3,"18":2,"17":1,"14":3,"13":1,"16":2,"5":1,"22":1},307803,437,123271],[{"0":14},0,0,0],0,0,0],[4,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"15":3,"18":2,"17":1,"14":3,"13":1,"16":2,"5":1,"22":1},307803,437,123271],[{"0":14},0,0,0],0,0,0],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default"]', 1767614400000000, '[[0,1,0,13,0,0,0,[{"15":3,"18":2,"17":1,"14":3,"13":1,"16":2,"5":1,"22":1},307803,437,123271],[{"0":14},0,0,0],0,0,0],[0,0,12,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},11224,11224,11224],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","caught"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},11224,11224,11224],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},31895,31895,31895],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","concurrent"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},31895,31895,31895],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},20174,20174,20174],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"17":1},20174,20174,20174],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"14":2},16759,7569,9190],[{"0":2},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_failed"]', 1767614400000000, '[[0,0,0,2,0,0,0,[{"14":2},16759,7569,9190],[{"0":2},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},11902,11902,11902],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_in_time"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},11902,11902,11902],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},8854,8854,8854],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","gather_too_late"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"14":1},8854,8854,8854],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},11257,11257,11257],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","nested"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"15":1},11257,11257,11257],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},29766,29766,29766],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","race"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"18":1},29766,29766,29766],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6250,6250,6250],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","signal"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"13":1},6250,6250,6250],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"16":1},19136,19136,19136],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","sleep"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"16":1},19136,19136,19136],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"5":1},437,437,437],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","square"]', 1767614400000000, '[[0,1,0,0,0,0,0,[{"5":1},437,437,437],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"16":1},16878,16878,16878],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","stream"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"16":1},16878,16878,16878],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"22":1},123271,123271,123271],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","threads"]', 1767614400000000, '[[0,0,0,1,0,0,0,[{"22":1},123271,123271,123271],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"later"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"unserved"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('pending', 169966782197886, '["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"3":1},206,206,206],[{"0":1},0,0,0],0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 272712981627994, '["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"14":1},9155,9155,9155],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"18":1},33016,33016,33016],[{"0":1},0,0,0],0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 150502797618206, '["",1,[[1767614400000000,"items","index",[2,0,1,0,0,0,0,[{"6":3},1521,507,507],[{"0":3},0,0,0],1,3,0]],[1767614400000000,"greetings","greet",[1,0,0,0,0,0,0,[{"5":1},415,415,415],[{"0":1},0,0,0],0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('pending', 153935376722723, '["",1,[[1767614400000000,"strict","paid",[0,0,0,1,0,0,0,[{"12":1},4830,4830,4830],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"strict","declined",[0,0,0,1,0,0,0,[{"13":1},5277,5277,5277],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"strict","declined_unread",[0,0,0,1,0,0,0,[{"18":1},27418,27418,27418],[{"0":1},0,0,0],0,0,0]]]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"unserved"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('audit', 1767614400000000, '{"at":1767614400000000,"user":"ops","source":"cli","action":"edit","description":"changed 1 job","jobs":1,"ids":["01a2c44f-95c1-721c-b358-6ed4b5c51678"]}');
INSERT INTO released.rota_metrics VALUES ('audit-jobs-24', 1767614400000000, '["6ed4b5c51678"]');
INSERT INTO released.rota_migrations VALUES (1, '0001_tables', 1798589878946537, 2);
INSERT INTO released.rota_migrations VALUES (2, '0002_limits', 1798589878960173, 2);
INSERT INTO released.rota_migrations VALUES (3, '0003_queues', 1798589878962673, 2);
INSERT INTO released.rota_migrations VALUES (4, '0004_context', 1798589878963668, 2);
INSERT INTO released.rota_migrations VALUES (5, '0005_trouble', 1798589878964163, 2);
INSERT INTO released.rota_migrations VALUES (6, '0006_needs', 1798589878965010, 2);
INSERT INTO released.rota_migrations VALUES (7, '0007_places', 1798589878971111, 2);
INSERT INTO released.rota_migrations VALUES (8, '0008_tallies', 1798589878973820, 2);
INSERT INTO released.rota_migrations VALUES (9, '0009_worker_limits', 1798589878975294, 2);
INSERT INTO released.rota_migrations VALUES (10, '0010_schedules', 1798589878978600, 2);
INSERT INTO released.rota_migrations VALUES (11, '0011_space_for_claims', 1798589878979451, 2);
INSERT INTO released.rota_migrations VALUES (12, '0012_history', 1798589878981777, 2);
INSERT INTO released.rota_migrations VALUES (13, '0013_finished_counts', 1798589878990856, 2);
INSERT INTO released.rota_migrations VALUES (14, '0014_expiry_and_debounce', 1798589878995273, 2);
INSERT INTO released.rota_migrations VALUES (15, '0015_wakeups', 1798589878996095, 2);
INSERT INTO released.rota_migrations VALUES (16, '0016_workflows', 1798589879010591, 2);
INSERT INTO released.rota_migrations VALUES (17, '0017_starts', 1798589879016158, 2);
INSERT INTO released.rota_migrations VALUES (18, '0018_counter_search_path', 1798589879018178, 2);
INSERT INTO released.rota_migrations VALUES (19, '0019_watches', 1798589879023264, 2);
INSERT INTO released.rota_migrations VALUES (20, '0020_enqueue_function', 1798589879027778, 2);
INSERT INTO released.rota_migrations VALUES (21, '0021_changed_by', 1798589879037466, 2);
INSERT INTO released.rota_migrations VALUES (22, '0022_stored_schedules', 1798589879043443, 2);
INSERT INTO released.rota_migrations VALUES (23, '0023_declared_at_most_once', 1798589879044634, 2);
INSERT INTO released.rota_migrations VALUES (24, '0024_signals', 1798589879048222, 2);
INSERT INTO released.rota_migrations VALUES (25, '0025_sharing', 1798589879054726, 2);
INSERT INTO released.rota_migrations VALUES (26, '0026_any_locale', 1798589879057270, 2);
INSERT INTO released.rota_migrations VALUES (27, '0027_job_logs', 1798589879061506, 2);
INSERT INTO released.rota_migrations VALUES (28, '0028_fleets', 1798589879066836, 2);
INSERT INTO released.rota_migrations VALUES (29, '0029_batches', 1798589879069130, 2);
INSERT INTO released.rota_migrations VALUES (30, '0030_losses', 1798589879070476, 2);
INSERT INTO released.rota_migrations VALUES (31, '0031_permit_ids', 1798589879072162, 24);
INSERT INTO released.rota_stored_schedules VALUES ('digest', 'default', 1767615300000000, '0cfc585cb6e41767', '{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"queue\":\"digests\"}","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null},"catch_up":3600000000,"revision":"0cfc585cb6e41767"}');
INSERT INTO released.rota_tasks VALUES ('caught', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('concurrent', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('crash', 'crashes', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('declined', 'strict', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('declined_unread', 'strict', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('digest', 'digests', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('gather', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('gather_failed', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('gather_in_time', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('gather_too_late', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('greet', 'greetings', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('index', 'items', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('nested', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('paid', 'strict', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('race', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('signal', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('sleep', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('square', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('stream', 'default', 0, 5, NULL, false);
INSERT INTO released.rota_tasks VALUES ('threads', 'default', 0, 5, NULL, false);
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
ALTER TABLE ONLY released.rota_logs
    ADD CONSTRAINT rota_logs_pkey PRIMARY KEY (job, claim);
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
CREATE INDEX rota_jobs_items ON released.rota_jobs USING btree (substr(context, 17, 32), due, id) WHERE (substr(context, 3, 11) = 'rota.batch"'::text);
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
