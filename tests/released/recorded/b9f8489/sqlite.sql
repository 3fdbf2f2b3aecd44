PRAGMA auto_vacuum = 0;
PRAGMA journal_mode = wal;
PRAGMA application_id = 0;
PRAGMA user_version = 0;
BEGIN TRANSACTION;
CREATE TABLE rota_attempts (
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
    primary key (job, claim)
);
INSERT INTO "rota_attempts" VALUES('01a2af64-c57f-7198-8987-cad02bf0f5d0',1,1,'01a2af64-c581-76a2-a563-ff037a6fa5b9',1767614400000000,'failed',0,'rota.signals.Abandon','already refunded','Traceback (most recent call last):
  File "/tmp/tmp2m1w2ej0/tests/released/shop.py", line 49, in refund
    raise Abandon("already refunded")
rota.signals.Abandon: already refunded');
INSERT INTO "rota_attempts" VALUES('01a2af64-c57f-7198-8987-cad1a8f96c31',1,1,'01a2af64-c581-76a2-a563-ff037a6fa5b9',1767614400000000,'again',0,'ValueError','the first attempt fails','Traceback (most recent call last):
  File "/tmp/tmp2m1w2ej0/tests/released/shop.py", line 44, in flaky
    raise ValueError("the first attempt fails")
ValueError: the first attempt fails');
INSERT INTO "rota_attempts" VALUES('01a2af64-c57f-7198-8987-cad273b14c1d',1,1,'01a2af64-c581-76a2-a563-ff037a6fa5b9',1767614400000000,'snoozed',0,NULL,NULL,NULL);
CREATE TABLE rota_history (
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
    progress text
, context text);
INSERT INTO "rota_history" VALUES('01a2af64-c57e-716b-a4dc-8c173b339a39','echo','default','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"text":"done"}',NULL,0,'01a2af64-c581-76a2-a563-ff037a6fa5b9',1767614400000000,1767614400000000,0,'{"text":"done","tenant":null}',NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2af64-c57f-7198-8987-cad02bf0f5d0','refund','default','failed',0,1767614400000000,1767614400000000,1,0,5,'{}',NULL,0,'01a2af64-c581-76a2-a563-ff037a6fa5b9',1767614400000000,1767614400000000,0,NULL,'already refunded',NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2af64-c580-779d-8756-169a19ffdf33','call','default','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"account":"acme"}',NULL,0,'01a2af64-c581-76a2-a563-ff037a6fa5b9',1767614400000000,1767614400000000,0,'"acme"',NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2af64-c58d-7469-bd79-3300ba12c8b2','echo','default','cancelled',0,1767614400000000,1767614400000000,0,0,5,'{"text":"unwanted"}',NULL,0,NULL,NULL,1767614400000000,NULL,NULL,'cancelled',NULL,NULL);
CREATE TABLE rota_jobs (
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
    progress text
, held_limit text, held_key text, context text);
INSERT INTO "rota_jobs" VALUES('01a2af64-c57f-7198-8987-cad1a8f96c31','flaky','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,0,0,NULL,NULL,0,'the first attempt fails',NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2af64-c57f-7198-8987-cad273b14c1d','snooze','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2af64-c580-779d-8756-169b7c044e6b','call','default','{"account":"acme"}',0,1767614400000000,'held',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,'partner','"acme"',NULL);
INSERT INTO "rota_jobs" VALUES('01a2af64-c58e-719f-8645-07969b609a10','echo','default','{"text":"interrupted"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,1,0,0,'01900000-0000-7000-8000-000000000001',1767614400000000,0,NULL,'{"done":3,"total":10,"note":"rows"}',NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2af64-c58f-769c-8204-25f38b0fbfc5','echo','default','{"text":"zäh ☃ ''\"\\","times":2}',3,1767614400000000,'queued',5,'order-1',0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"tenant":"acme"}');
INSERT INTO "rota_jobs" VALUES('01a2af64-c590-721d-831a-95fcb9e7280c','echo','default','{"text":"later"}',0,1767615300000000,'scheduled',2,'order-2',1,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2af64-c590-721d-831a-95fd64df96bd','echo','reports','{"text":"report"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2af64-c598-70cb-9241-8411f72b084d','deliver','mail','{"message":{"subject":"Grüße","sender":"shop@example.org","recipients":["a@example.org"],"message_id":"<01a2af64-c595-7090-a080-6967d28e3ced@example.org>","content":"Date: Mon, 05 Jan 2026 12:00:00 +0000\nMessage-ID: <01a2af64-c595-7090-a080-6967d28e3ced@example.org>\nFrom: Shop <shop@example.org>\nTo: a@example.org\nSubject: =?utf-8?b?R3LDvMOfZQ==?=\nMIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=\"===============0067309159758958152==\"\n\n--===============0067309159758958152==\nContent-Type: text/plain; charset=\"utf-8\"\nContent-Transfer-Encoding: 7bit\n\nHi\n\n--===============0067309159758958152==\nContent-Type: application/pdf\nContent-Transfer-Encoding: base64\nContent-Disposition: attachment; filename=\"bill.pdf\"\nMIME-Version: 1.0\n\nJVBERi0xLjf/\n\n--===============0067309159758958152==--\n"}}',0,1767614400000000,'queued',10,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL);
CREATE TABLE rota_limits (
    name text primary key,
    size text not null
);
INSERT INTO "rota_limits" VALUES('partner','1/30m');
CREATE TABLE rota_migrations (version integer primary key, name text not null, applied_at bigint not null, needs integer not null default 2);
INSERT INTO "rota_migrations" VALUES(1,'0001_tables',1798238946645044,2);
INSERT INTO "rota_migrations" VALUES(2,'0002_limits',1798238946645892,2);
INSERT INTO "rota_migrations" VALUES(3,'0003_queues',1798238946645995,2);
INSERT INTO "rota_migrations" VALUES(4,'0004_context',1798238946646426,2);
INSERT INTO "rota_migrations" VALUES(5,'0005_trouble',1798238946646697,2);
INSERT INTO "rota_migrations" VALUES(6,'0006_needs',1798238946646918,2);
INSERT INTO "rota_migrations" VALUES(7,'0007_places',1798238946648096,2);
INSERT INTO "rota_migrations" VALUES(9,'0009_worker_limits',1798238946648575,2);
INSERT INTO "rota_migrations" VALUES(10,'0010_schedules',1798238946648690,2);
INSERT INTO "rota_migrations" VALUES(11,'0011_space_for_claims',1798238946648717,7);
CREATE TABLE rota_places (
    id integer primary key,
    name text not null,
    key text not null,
    taken integer not null,
    jobs text not null
, adopted integer not null default 0);
CREATE TABLE rota_queues (
    name text primary key,
    paused_at integer not null,
    paused_until integer,
    paused_by text not null
);
INSERT INTO "rota_queues" VALUES('reports',1767614400000000,NULL,'operator');
CREATE TABLE rota_rooms (
    name text not null,
    key text not null,
    started_at integer,
    keep_until integer,
    closed_until integer,
    opens_at integer,
    look_at integer,
    primary key (name, key)
);
INSERT INTO "rota_rooms" VALUES('concurrency of call','',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_rooms" VALUES('partner','"acme"',1767614400000000,1767619800000000,NULL,1767616200000000,1767614400000000);
CREATE TABLE rota_schedules (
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
    primary key (task, name)
);
INSERT INTO "rota_schedules" VALUES('echo','daily','0 13 * * *','UTC','1e4e45ee-68be-4e1f-95c3-1dec1e2b0eab',1767614400000000,1767618000000000,1768222800000000,NULL,0);
CREATE TABLE "rota_slots" (
    job text not null,
    claim integer not null,
    name text not null,
    key text not null,
    kept integer not null default 0 check (kept = 1)
);
CREATE TABLE rota_tasks (
    name text primary key,
    queue text not null,
    priority integer not null,
    max_attempts integer not null
);
INSERT INTO "rota_tasks" VALUES('call','default',0,5);
INSERT INTO "rota_tasks" VALUES('deliver','mail',0,10);
INSERT INTO "rota_tasks" VALUES('echo','default',0,5);
INSERT INTO "rota_tasks" VALUES('flaky','default',0,5);
INSERT INTO "rota_tasks" VALUES('refund','default',0,5);
INSERT INTO "rota_tasks" VALUES('snooze','default',0,5);
CREATE TABLE rota_workers (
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
    asleep integer not null default 0
, trouble text, limits text);
INSERT INTO "rota_workers" VALUES('01900000-0000-7000-8000-000000000001','crashed','host',7,'["default"]','["echo"]',1,60000000,'0.1.0',1767614400000000,1767614460000000,0,NULL,NULL);
CREATE INDEX rota_jobs_ready on rota_jobs (queue, priority desc, due, id) where state = 'queued' and worker is null;
CREATE INDEX rota_jobs_scheduled on rota_jobs (due) where state = 'scheduled';
CREATE UNIQUE INDEX rota_jobs_key on rota_jobs (key, task) where key is not null;
CREATE INDEX rota_history_finished on rota_history (state || '', finished_at);
CREATE INDEX rota_history_failed on rota_history (id) where state = 'failed';
CREATE INDEX rota_history_key on rota_history (key, id) where key is not null;
CREATE INDEX rota_jobs_held on rota_jobs (held_limit, held_key, queue, priority desc, due, id) where state = 'held';
CREATE INDEX rota_rooms_look on rota_rooms (look_at) where look_at is not null;
CREATE INDEX rota_rooms_opens on rota_rooms (opens_at) where opens_at is not null;
CREATE INDEX rota_places_room on rota_places (name, key);
CREATE INDEX rota_slots_job on rota_slots (job);
CREATE INDEX rota_slots_room on rota_slots (name, key);
COMMIT;
