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
    CONSTRAINT rota_jobs_state_check CHECK ((state = ANY (ARRAY['scheduled'::text, 'queued'::text, 'held'::text])))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', autovacuum_vacuum_cost_delay='0', fillfactor='40');
CREATE TABLE released.rota_limits (
    name text NOT NULL,
    size text NOT NULL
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
    max_attempts integer NOT NULL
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
    limits text
)
WITH (fillfactor='20', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='200', autovacuum_vacuum_cost_delay='0');
INSERT INTO released.rota_attempts VALUES ('01a2af64-c93e-755f-844d-7b901634d0a5', 1, 1, '01a2af64-c93f-7456-a4db-a550a521cc08', 1767614400000000, 'failed', 0, 'rota.signals.Abandon', 'already refunded', 'Traceback (most recent call last):
  File "/tmp/tmp2m1w2ej0/tests/released/shop.py", line 49, in refund
    raise Abandon("already refunded")
rota.signals.Abandon: already refunded');
INSERT INTO released.rota_attempts VALUES ('01a2af64-c93e-755f-844d-7b9192966d24', 1, 1, '01a2af64-c93f-7456-a4db-a550a521cc08', 1767614400000000, 'again', 0, 'ValueError', 'the first attempt fails', 'Traceback (most recent call last):
  File "/tmp/tmp2m1w2ej0/tests/released/shop.py", line 44, in flaky
    raise ValueError("the first attempt fails")
ValueError: the first attempt fails');
INSERT INTO released.rota_attempts VALUES ('01a2af64-c93e-755f-844d-7b925e3247b9', 1, 1, '01a2af64-c93f-7456-a4db-a550a521cc08', 1767614400000000, 'snoozed', 0, NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2af64-c93c-750f-907e-cec00b1b2b4e', 'echo', 'default', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"text":"done"}', NULL, false, '01a2af64-c93f-7456-a4db-a550a521cc08', 1767614400000000, 1767614400000000, 0, '{"text":"done","tenant":null}', NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2af64-c93e-755f-844d-7b901634d0a5', 'refund', 'default', 'failed', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{}', NULL, false, '01a2af64-c93f-7456-a4db-a550a521cc08', 1767614400000000, 1767614400000000, 0, NULL, 'already refunded', NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2af64-c93e-755f-844d-7b937fec2845', 'call', 'default', 'succeeded', 0, 1767614400000000, 1767614400000000, 1, 0, 5, '{"account":"acme"}', NULL, false, '01a2af64-c93f-7456-a4db-a550a521cc08', 1767614400000000, 1767614400000000, 0, '"acme"', NULL, NULL, NULL);
INSERT INTO released.rota_history VALUES ('01a2af64-c95c-747d-92e6-2f2431ce5afb', 'echo', 'default', 'cancelled', 0, 1767614400000000, 1767614400000000, 0, 0, 5, '{"text":"unwanted"}', NULL, false, NULL, NULL, 1767614400000000, NULL, NULL, 'cancelled', NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2af64-c93e-755f-844d-7b9192966d24', 'flaky', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 0, 0, NULL, NULL, false, 'the first attempt fails', NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2af64-c93e-755f-844d-7b925e3247b9', 'snooze', 'default', '{}', 0, 1767615000000000, 'scheduled', 5, NULL, false, 1767614400000000, 1, 1, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2af64-c93f-7456-a4db-a54faa305654', 'call', 'default', '{"account":"acme"}', 0, 1767614400000000, 'held', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, 'partner', '"acme"', NULL);
INSERT INTO released.rota_jobs VALUES ('01a2af64-c95e-762c-aa80-ad07bfd7c27c', 'echo', 'default', '{"text":"interrupted"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 1, 0, 0, '01900000-0000-7000-8000-000000000001', 1767614400000000, false, NULL, '{"done":3,"total":10,"note":"rows"}', NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2af64-c960-73d2-a2bb-fc4b1cff986c', 'echo', 'default', '{"text":"zäh ☃ ''\"\\","times":2}', 3, 1767614400000000, 'queued', 5, 'order-1', false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, '{"tenant":"acme"}');
INSERT INTO released.rota_jobs VALUES ('01a2af64-c960-73d2-a2bb-fc4c96cfff96', 'echo', 'default', '{"text":"later"}', 0, 1767615300000000, 'scheduled', 2, 'order-2', true, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2af64-c961-7289-abc5-5d1db50e8e77', 'echo', 'reports', '{"text":"report"}', 0, 1767614400000000, 'queued', 5, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_jobs VALUES ('01a2af64-c965-75d5-9aa2-f99a323b94de', 'deliver', 'mail', '{"message":{"subject":"Grüße","sender":"shop@example.org","recipients":["a@example.org"],"message_id":"<01a2af64-c963-7112-a463-cd4216644ad9@example.org>","content":"Date: Mon, 05 Jan 2026 12:00:00 +0000\nMessage-ID: <01a2af64-c963-7112-a463-cd4216644ad9@example.org>\nFrom: Shop <shop@example.org>\nTo: a@example.org\nSubject: =?utf-8?b?R3LDvMOfZQ==?=\nMIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=\"===============7231788118638698238==\"\n\n--===============7231788118638698238==\nContent-Type: text/plain; charset=\"utf-8\"\nContent-Transfer-Encoding: 7bit\n\nHi\n\n--===============7231788118638698238==\nContent-Type: application/pdf\nContent-Transfer-Encoding: base64\nContent-Disposition: attachment; filename=\"bill.pdf\"\nMIME-Version: 1.0\n\nJVBERi0xLjf/\n\n--===============7231788118638698238==--\n"}}', 0, 1767614400000000, 'queued', 10, NULL, false, 1767614400000000, 0, 0, 0, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_limits VALUES ('partner', '1/30m');
INSERT INTO released.rota_migrations VALUES (1, '0001_tables', 1798238947573682, 2);
INSERT INTO released.rota_migrations VALUES (2, '0002_limits', 1798238947578565, 2);
INSERT INTO released.rota_migrations VALUES (3, '0003_queues', 1798238947579595, 2);
INSERT INTO released.rota_migrations VALUES (4, '0004_context', 1798238947580001, 2);
INSERT INTO released.rota_migrations VALUES (5, '0005_trouble', 1798238947580206, 2);
INSERT INTO released.rota_migrations VALUES (6, '0006_needs', 1798238947580664, 2);
INSERT INTO released.rota_migrations VALUES (7, '0007_places', 1798238947583446, 2);
INSERT INTO released.rota_migrations VALUES (8, '0008_tallies', 1798238947584524, 2);
INSERT INTO released.rota_migrations VALUES (9, '0009_worker_limits', 1798238947585013, 2);
INSERT INTO released.rota_migrations VALUES (10, '0010_schedules', 1798238947586286, 2);
INSERT INTO released.rota_migrations VALUES (11, '0011_space_for_claims', 1798238947586607, 8);
INSERT INTO released.rota_queues VALUES ('reports', 1767614400000000, NULL, 'operator');
INSERT INTO released.rota_rooms VALUES ('concurrency of call', '', NULL, NULL, NULL, NULL, NULL);
INSERT INTO released.rota_rooms VALUES ('partner', '"acme"', 1767614400000000, 1767619800000000, NULL, 1767616200000000, 1767614400000000);
INSERT INTO released.rota_schedules VALUES ('echo', 'daily', '0 13 * * *', 'UTC', '99d1ebca-675d-41e0-b023-02b188a808a7', 1767614400000000, 1767618000000000, 1768222800000000, NULL, 0);
INSERT INTO released.rota_tasks VALUES ('call', 'default', 0, 5);
INSERT INTO released.rota_tasks VALUES ('deliver', 'mail', 0, 10);
INSERT INTO released.rota_tasks VALUES ('echo', 'default', 0, 5);
INSERT INTO released.rota_tasks VALUES ('flaky', 'default', 0, 5);
INSERT INTO released.rota_tasks VALUES ('refund', 'default', 0, 5);
INSERT INTO released.rota_tasks VALUES ('snooze', 'default', 0, 5);
INSERT INTO released.rota_workers VALUES ('01900000-0000-7000-8000-000000000001', 'crashed', 'host', 7, '["default"]', '["echo"]', 1, 60000000, '0.1.0', 1767614400000000, 1767614460000000, false, NULL, NULL);
SELECT pg_catalog.setval('released.rota_places_id_seq', 1, true);
ALTER TABLE ONLY released.rota_attempts
    ADD CONSTRAINT rota_attempts_pkey PRIMARY KEY (job, claim);
ALTER TABLE ONLY released.rota_history
    ADD CONSTRAINT rota_history_pkey PRIMARY KEY (id);
ALTER TABLE ONLY released.rota_jobs
    ADD CONSTRAINT rota_jobs_pkey PRIMARY KEY (id);
ALTER TABLE ONLY released.rota_limits
    ADD CONSTRAINT rota_limits_pkey PRIMARY KEY (name);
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
CREATE INDEX rota_history_failed ON released.rota_history USING btree (id) WHERE (state = 'failed'::text);
CREATE INDEX rota_history_finished ON released.rota_history USING btree (state, finished_at);
CREATE INDEX rota_history_key ON released.rota_history USING btree (key, id) WHERE (key IS NOT NULL);
CREATE INDEX rota_jobs_held ON released.rota_jobs USING btree (held_limit, held_key, queue, priority DESC, due, id) WHERE (state = 'held'::text);
CREATE UNIQUE INDEX rota_jobs_key ON released.rota_jobs USING btree (key, task) WHERE (key IS NOT NULL);
CREATE INDEX rota_jobs_ready ON released.rota_jobs USING btree (queue, priority DESC, due, id) WHERE (state = 'queued'::text);
CREATE INDEX rota_jobs_scheduled ON released.rota_jobs USING btree (due) WHERE (state = 'scheduled'::text);
CREATE INDEX rota_places_room ON released.rota_places USING btree (name, key);
CREATE INDEX rota_rooms_look ON released.rota_rooms USING btree (look_at) WHERE (look_at IS NOT NULL);
CREATE INDEX rota_rooms_opens ON released.rota_rooms USING btree (opens_at) WHERE (opens_at IS NOT NULL);
CREATE INDEX rota_slots_job ON released.rota_slots USING btree (job);
CREATE INDEX rota_slots_room ON released.rota_slots USING btree (name, key);
CREATE INDEX rota_workers_asleep ON released.rota_workers USING btree (id) WHERE asleep;
