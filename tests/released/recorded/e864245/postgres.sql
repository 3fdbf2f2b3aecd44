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
    AS $$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    if tg_op = 'TRUNCATE' then
        delete from ROTA_FINISHED_COUNTS;
    end if;
    if tg_op in ('INSERT', 'UPDATE') then
        insert into ROTA_FINISHED_COUNTS select queue, task, state, count(*), min(due) from added group by queue, task, state;
    end if;
    if tg_op in ('DELETE', 'UPDATE') then
        insert into ROTA_FINISHED_COUNTS select queue, task, state, -count(*), null from removed group by queue, task, state;
        if found and (select id from ROTA_HISTORY order by id desc limit 1) is null then
            insert into ROTA_FINISHED_COUNTS
            select queue, task, state, -sum(jobs), null
            from ROTA_FINISHED_COUNTS
            where not exists (select from ROTA_HISTORY)
            group by queue, task, state
            having sum(jobs) <> 0;
        end if;
    end if;
    if random() < 0.002 and current_setting('transaction_isolation') = 'read committed' then
        with merged as (
            delete from ROTA_FINISHED_COUNTS
            where ctid = any(array(select ctid from ROTA_FINISHED_COUNTS for update skip locked))
            returning *
        )
        insert into ROTA_FINISHED_COUNTS
        select queue, task, state, sum(jobs), min(oldest) from merged group by queue, task, state having sum(jobs) <> 0;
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
    result text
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
    adopted boolean DEFAULT false NOT NULL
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
    look_at bigint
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
    missed bigint NOT NULL
);
CREATE TABLE released.rota_slots (
    job uuid NOT NULL,
    claim integer NOT NULL,
    name text NOT NULL,
    key text NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', autovacuum_vacuum_cost_delay='0');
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
    expires bigint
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
    wake_channel text
)
WITH (fillfactor='20', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='200', autovacuum_vacuum_cost_delay='0');
INSERT INTO released.rota_attempts VALUES ('01a2b22c-11f7-798a-926c-c094c744ed7e', 1, 1, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 'snoozed', 26791, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b22c-11f9-731f-9811-ccd6d2dbbad2', 1, 1, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 'snoozed', 22529, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b22c-1206-7b08-95fd-abe685e7a629', 1, 1, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 'snoozed', 22031, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b22c-11f7-798a-926c-c094c744ed7e', 2, 1, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 'snoozed', 11286, NULL, NULL, NULL);
INSERT INTO released.rota_attempts VALUES ('01a2b22c-1308-7e0a-a13c-2580cf089274', 1, 1, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 'failed', 255, 'rota.signals.Abandon', 'seven is broken', 'Traceback (most recent call last):
  File "/tmp/tmphp8123mb/tests/released/workshop.py", line 27, in square
    raise Abandon("seven is broken")
rota.signals.Abandon: seven is broken');
INSERT INTO released.rota_attempts VALUES ('01a2b22c-1206-7b08-95fd-abe685e7a629', 2, 1, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 'failed', 7555, 'rota.execution.steps.GatherFailed', '1 of the 2 jobs of the step ''squares'' did not succeed; job 01a2b22c-1308-7e0a-a13c-2580cf089274 failed: seven is broken', 'Traceback (most recent call last):
  File "/tmp/tmphp8123mb/tests/released/workshop.py", line 43, in checkout
    squares = job.gather("squares", square.using(queue=queue), [(n,) for n in numbers])
  File "/tmp/tmphp8123mb/src/rota/tasks/steps.py", line 109, in gather
    return self._steps().gather(name, task, calls)
  File "/tmp/tmphp8123mb/src/rota/execution/steps.py", line 101, in gather
    raise GatherFailed(
rota.execution.steps.GatherFailed: 1 of the 2 jobs of the step ''squares'' did not succeed; job 01a2b22c-1308-7e0a-a13c-2580cf089274 failed: seven is broken');
INSERT INTO released.rota_finished_counts VALUES ('default', 'square', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('default', 'square', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('default', 'square', 'failed', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('default', 'square', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('default', 'checkout', 'failed', 1, 1767614400000000);
INSERT INTO released.rota_finished_counts VALUES ('parts', 'square', 'succeeded', 1, 1767614400000000);
INSERT INTO released.rota_history VALUES ('01a2b22c-118f-7769-87be-42628d03ae31', 'square', 'default', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":2}', NULL, false, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 1767614400000000, 150, '4', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2b22c-12be-7cf3-8d06-864eb6632d3e', 'square', 'default', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":4}', NULL, false, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 1767614400000000, 84, '16', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2b22c-1308-7e0a-a13c-2580cf089274', 'square', 'default', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":7}', NULL, false, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 1767614400000000, 255, NULL, 'seven is broken', NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2b22c-1308-7e8a-9e12-7c829336da33', 'square', 'default', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":8}', NULL, false, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 1767614400000000, 94, '64', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2b22c-1206-7b08-95fd-abe685e7a629', 'checkout', 'default', 'failed', 0, 1767614400000000, 1767614400000000, 2, 1, 5, '{"numbers":[7,8],"queue":"default"}', NULL, false, '01a2b22c-125a-7636-9ff0-4be47c0d1078', 1767614400000000, 1767614400000000, 7555, NULL, '1 of the 2 jobs of the step ''squares'' did not succeed; job 01a2b22c-1308-7e0a-a13c-2580cf089274 failed: seven is broken', NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2b22c-12e3-7da3-8520-d0d8be756c33', 'square', 'parts', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"n":5}', NULL, false, '01a2b22c-13e2-7783-b459-4c5cb8a843ed', 1767614400000000, 1767614400000000, 110, '25', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-11a2-709c-af7e-4224bc14f767', 'total', 'default', '{"$outputs":[{"argument":"parts","link":1,"count":2}],"parts":null}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, 1767614400000000, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-11db-7a13-bd66-822428ed0f01', 'report', 'default', '{}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, 1767614400000000, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-119b-7621-a66b-83ffc9a16092', 'square', 'default', '{"n":3}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-11f9-731f-9811-ccd6d2dbbad2', 'checkout', 'default', '{"numbers":[5,6],"queue":"parts"}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-1208-7238-864c-08e83cf837d9', 'square', 'default', '{"n":10}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, NULL, 'account', 1);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-11f7-798a-926c-c094c744ed7e', 'checkout', 'default', '{"numbers":[4],"queue":"default"}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 2, 2, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-1220-769c-8b1e-b9c579faad13', 'square', 'default', '{"n":11}', 0, 253370764800000000, 'scheduled', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, 1767614400000000, 'account', 2);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-1243-7041-9f3f-bd9f2f5a1e8b', 'square', 'codes', '{"n":12}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, 1767614460000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-124a-7d46-b3da-c4275b88f457', 'square', 'default', '{"n":14}', 0, 1767614700000000, 'scheduled', 5, 'index', true, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, 1, 1767615300000000, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2b22c-12e3-7e58-a8e3-0fdfe289225d', 'square', 'parts', '{"n":6}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2b22c-11a2-709c-af7e-4224bc14f767', '', 2, '01a2b22c-119b-7621-a66b-83ffc9a16092', true, true, 'open', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2b22c-11db-7a13-bd66-822428ed0f01', '', 2, '01a2b22c-119b-7621-a66b-83ffc9a16092', false, false, 'open', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2b22c-1220-769c-8b1e-b9c579faad13', '', 0, '01a2b22c-1208-7238-864c-08e83cf837d9', false, false, 'open', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2b22c-11a2-709c-af7e-4224bc14f767', '', 1, '01a2b22c-118f-7769-87be-42628d03ae31', true, true, 'counted', 'succeeded', NULL, NULL, '4');
INSERT INTO released.rota_links VALUES ('01a2b22c-11db-7a13-bd66-822428ed0f01', '', 1, '01a2b22c-118f-7769-87be-42628d03ae31', false, false, 'counted', 'succeeded', NULL, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2b22c-11f7-798a-926c-c094c744ed7e', 'charge', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"payment-1"');
INSERT INTO released.rota_links VALUES ('01a2b22c-11f7-798a-926c-c094c744ed7e', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":1}');
INSERT INTO released.rota_links VALUES ('01a2b22c-11f9-731f-9811-ccd6d2dbbad2', 'charge', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"payment-1"');
INSERT INTO released.rota_links VALUES ('01a2b22c-11f9-731f-9811-ccd6d2dbbad2', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":2}');
INSERT INTO released.rota_links VALUES ('01a2b22c-11f9-731f-9811-ccd6d2dbbad2', 'squares', 2, '01a2b22c-12e3-7e58-a8e3-0fdfe289225d', false, true, 'open', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_links VALUES ('01a2b22c-1206-7b08-95fd-abe685e7a629', 'charge', 0, NULL, false, false, 'counted', 'succeeded', 1, NULL, '"payment-1"');
INSERT INTO released.rota_links VALUES ('01a2b22c-1206-7b08-95fd-abe685e7a629', 'squares', 0, NULL, false, false, 'counted', 'succeeded', 2, NULL, '{"jobs":2}');
INSERT INTO released.rota_links VALUES ('01a2b22c-11f7-798a-926c-c094c744ed7e', 'squares', 1, '01a2b22c-12be-7cf3-8d06-864eb6632d3e', false, true, 'counted', 'succeeded', NULL, NULL, '16');
INSERT INTO released.rota_links VALUES ('01a2b22c-11f7-798a-926c-c094c744ed7e', 'cool off', 0, NULL, false, false, 'counted', 'succeeded', 3, NULL, '{"until":1767615000000000}');
INSERT INTO released.rota_links VALUES ('01a2b22c-1206-7b08-95fd-abe685e7a629', 'squares', 1, '01a2b22c-1308-7e0a-a13c-2580cf089274', false, true, 'counted', 'failed', NULL, 'seven is broken', NULL);
INSERT INTO released.rota_links VALUES ('01a2b22c-1206-7b08-95fd-abe685e7a629', 'squares', 2, '01a2b22c-1308-7e8a-9e12-7c829336da33', false, true, 'counted', 'succeeded', NULL, NULL, '64');
INSERT INTO released.rota_links VALUES ('01a2b22c-11f9-731f-9811-ccd6d2dbbad2', 'squares', 1, '01a2b22c-12e3-7da3-8520-d0d8be756c33', false, true, 'counted', 'succeeded', NULL, NULL, '25');
INSERT INTO released.rota_metrics VALUES ('version', 0, '[1767614400000000,"01a2b22c-13c0-7f26-88ac-9adfb2edf18b"]');
INSERT INTO released.rota_metrics VALUES ('index', 0, '{"queues":{"default":1767614400000000,"codes":1767614400000000,"parts":1767614400000000},"pairs":[[1767614400000000,"default","checkout",[0,1,0,4,0,0,0,[{"15":1,"17":2,"18":1,"14":1},90192,7555,26791],[{"0":5},0,0,0]]],[1767614400000000,"default","square",[3,1,0,0,0,0,0,[{"0":2,"1":1,"4":1},583,84,255],[{"0":4},0,0,0]]]],"writers":{}}');
INSERT INTO released.rota_metrics VALUES ('[60]', 1767614400000000, '[[3,2,0,4,0,0,0,[{"15":1,"17":2,"18":1,"14":1,"0":2,"1":1,"4":1},90775,84,26791],[{"0":9},0,0,0]],[3,0,8,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600]', 1767614400000000, '[[3,2,0,4,0,0,0,[{"15":1,"17":2,"18":1,"14":1,"0":2,"1":1,"4":1},90775,84,26791],[{"0":9},0,0,0]],[3,0,8,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default"]', 1767614400000000, '[[3,2,0,4,0,0,0,[{"15":1,"17":2,"18":1,"14":1,"0":2,"1":1,"4":1},90775,84,26791],[{"0":9},0,0,0]],[0,0,8,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default"]', 1767614400000000, '[[3,2,0,4,0,0,0,[{"15":1,"17":2,"18":1,"14":1,"0":2,"1":1,"4":1},90775,84,26791],[{"0":9},0,0,0]],[0,0,8,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","checkout"]', 1767614400000000, '[[0,1,0,4,0,0,0,[{"15":1,"17":2,"18":1,"14":1},90192,7555,26791],[{"0":5},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","checkout"]', 1767614400000000, '[[0,1,0,4,0,0,0,[{"15":1,"17":2,"18":1,"14":1},90192,7555,26791],[{"0":5},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"default","square"]', 1767614400000000, '[[3,1,0,0,0,0,0,[{"0":2,"1":1,"4":1},583,84,255],[{"0":4},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[3600,"default","square"]', 1767614400000000, '[[3,1,0,0,0,0,0,[{"0":2,"1":1,"4":1},583,84,255],[{"0":4},0,0,0]],null]');
INSERT INTO released.rota_metrics VALUES ('[60,"codes"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"codes"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[60,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('[3600,"parts"]', 1767614400000000, '[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[2,0,0,0]]');
INSERT INTO released.rota_metrics VALUES ('pending', 84314460451168, '["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"1":1},110,110,110],[{"0":1},0,0,0]]]]]');
INSERT INTO released.rota_migrations VALUES (1, '0001_tables', 1798285561997623, 2);
INSERT INTO released.rota_migrations VALUES (2, '0002_limits', 1798285562055431, 2);
INSERT INTO released.rota_migrations VALUES (3, '0003_queues', 1798285562061302, 2);
INSERT INTO released.rota_migrations VALUES (4, '0004_context', 1798285562064943, 2);
INSERT INTO released.rota_migrations VALUES (5, '0005_trouble', 1798285562072766, 2);
INSERT INTO released.rota_migrations VALUES (6, '0006_needs', 1798285562074568, 2);
INSERT INTO released.rota_migrations VALUES (7, '0007_places', 1798285562100919, 2);
INSERT INTO released.rota_migrations VALUES (8, '0008_tallies', 1798285562106999, 2);
INSERT INTO released.rota_migrations VALUES (9, '0009_worker_limits', 1798285562111780, 2);
INSERT INTO released.rota_migrations VALUES (10, '0010_schedules', 1798285562123795, 2);
INSERT INTO released.rota_migrations VALUES (11, '0011_space_for_claims', 1798285562126854, 2);
INSERT INTO released.rota_migrations VALUES (12, '0012_history', 1798285562136892, 2);
INSERT INTO released.rota_migrations VALUES (13, '0013_finished_counts', 1798285562175673, 2);
INSERT INTO released.rota_migrations VALUES (14, '0014_expiry_and_debounce', 1798285562206236, 2);
INSERT INTO released.rota_migrations VALUES (15, '0015_wakeups', 1798285562209954, 2);
INSERT INTO released.rota_migrations VALUES (16, '0016_workflows', 1798285562244592, 16);
INSERT INTO released.rota_tasks VALUES ('checkout', 'default', 0, 5, NULL);
INSERT INTO released.rota_tasks VALUES ('report', 'default', 0, 5, NULL);
INSERT INTO released.rota_tasks VALUES ('square', 'default', 0, 5, NULL);
INSERT INTO released.rota_tasks VALUES ('total', 'default', 0, 5, NULL);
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
ALTER TABLE ONLY released.rota_tallies
    ADD CONSTRAINT rota_tallies_pkey PRIMARY KEY (name, key, worker);
ALTER TABLE ONLY released.rota_tasks
    ADD CONSTRAINT rota_tasks_pkey PRIMARY KEY (name);
ALTER TABLE ONLY released.rota_workers
    ADD CONSTRAINT rota_workers_pkey PRIMARY KEY (id);
CREATE INDEX rota_history_cancelled ON released.rota_history USING btree (id) WHERE (state = 'cancelled'::text);
CREATE INDEX rota_history_failed ON released.rota_history USING btree (id) WHERE (state = 'failed'::text);
CREATE INDEX rota_history_finished ON released.rota_history USING btree (state, finished_at);
CREATE INDEX rota_history_key ON released.rota_history USING btree (key, id) WHERE (key IS NOT NULL);
CREATE INDEX rota_jobs_expiry ON released.rota_jobs USING btree (expires_at) WHERE (expires_at IS NOT NULL);
CREATE INDEX rota_jobs_held ON released.rota_jobs USING btree (held_limit, held_key, queue, priority DESC, due, id) WHERE (state = 'held'::text);
CREATE UNIQUE INDEX rota_jobs_key ON released.rota_jobs USING btree (key, task) WHERE (key IS NOT NULL);
CREATE INDEX rota_jobs_ready ON released.rota_jobs USING btree (queue, priority DESC, due, id) WHERE (state = 'queued'::text);
CREATE INDEX rota_jobs_scheduled ON released.rota_jobs USING btree (due) WHERE (state = 'scheduled'::text);
CREATE INDEX rota_jobs_sequence ON released.rota_jobs USING btree (sequence, ticket) WHERE (sequence IS NOT NULL);
CREATE INDEX rota_links_parent ON released.rota_links USING btree (parent, job) WHERE (parent IS NOT NULL);
CREATE INDEX rota_links_pending ON released.rota_links USING btree (job) WHERE (stage = ANY (ARRAY['new'::text, 'ended'::text, 'abandoned'::text]));
CREATE INDEX rota_links_steps ON released.rota_links USING btree (job, "position") WHERE ("position" IS NOT NULL);
CREATE INDEX rota_places_room ON released.rota_places USING btree (name, key);
CREATE INDEX rota_rooms_look ON released.rota_rooms USING btree (look_at) WHERE (look_at IS NOT NULL);
CREATE INDEX rota_rooms_opens ON released.rota_rooms USING btree (opens_at) WHERE (opens_at IS NOT NULL);
CREATE INDEX rota_slots_job ON released.rota_slots USING btree (job);
CREATE INDEX rota_slots_room ON released.rota_slots USING btree (name, key);
CREATE INDEX rota_workers_asleep ON released.rota_workers USING btree (id) WHERE asleep;
CREATE TRIGGER rota_count_delete AFTER DELETE ON released.rota_history REFERENCING OLD TABLE AS removed FOR EACH STATEMENT EXECUTE FUNCTION released.rota_count_finished();
CREATE TRIGGER rota_count_insert AFTER INSERT ON released.rota_history REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION released.rota_count_finished();
CREATE TRIGGER rota_count_truncate AFTER TRUNCATE ON released.rota_history FOR EACH STATEMENT EXECUTE FUNCTION released.rota_count_finished();
CREATE TRIGGER rota_count_update AFTER UPDATE ON released.rota_history REFERENCING OLD TABLE AS removed NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION released.rota_count_finished();
CREATE TRIGGER rota_job_ended AFTER DELETE ON released.rota_jobs FOR EACH ROW WHEN ((old.awaited OR (old.waits IS NOT NULL))) EXECUTE FUNCTION released.rota_end_links();
CREATE TRIGGER rota_refuse_outdated AFTER INSERT ON released.rota_workers FOR EACH ROW WHEN ((new.supports IS NULL)) EXECUTE FUNCTION released.rota_check_worker();
REVOKE ALL ON FUNCTION released.rota_count_finished() FROM PUBLIC;
