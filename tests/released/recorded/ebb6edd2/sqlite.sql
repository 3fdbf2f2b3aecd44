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
    error_trace text, cause text,
    primary key (job, claim)
);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dabd-750e-92b2-971c209ed103',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',34923,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dac5-7522-85ae-15c4febb51ad',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',24634,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dac9-738b-bf6a-d786fcb298eb',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',14209,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dacd-7359-b4d8-2171b562223e',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',18096,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dad1-70b4-8007-e783a95200d3',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',16346,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',16083,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',27415,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dade-7d8b-9fcc-88c8dd4e749b',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',248726,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dae1-7b43-bc89-a5d1a016661d',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',42733,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',60250,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',37880,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-daf1-75a3-a0a5-5dc8f56885e5',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',31624,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-db73-7e50-9426-89754edc558a',1,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'failed',588,'rota.signals.Abandon','negative','Traceback (most recent call last):
  File "/tmp/tmpgdigib6j/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative',NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dad1-70b4-8007-e783a95200d3',2,1,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,'snoozed',31330,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e',2,1,'01a2cf94-df17-77d7-b2f5-c7c801f09b64',1767614400000000,'snoozed',16540,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992',2,1,'01a2cf94-df17-77d7-b2f5-c7c801f09b64',1767614400000000,'snoozed',34712,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-df78-7500-a110-d26ef3c0b6b6',1,1,'01a2cf94-df84-7290-87ce-b1020b46b3ae',1767614400000000,'again',4646,'OSError','busy','OSError: busy',NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dfdc-794b-957f-ff9748178cf6',1,1,'01a2cf94-dfe8-7dc5-9d0b-1974d2416e2d',1767614400000000,'snoozed',11665,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dfe0-7894-b020-a00a4f5d6e99',1,1,'01a2cf94-dfe8-7dc5-9d0b-1974d2416e2d',1767614400000000,'snoozed',11608,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-dfe4-795b-a867-83fe75e92903',1,1,'01a2cf94-dfe8-7dc5-9d0b-1974d2416e2d',1767614400000000,'snoozed',33040,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e04a-756e-800d-7c26ff9a2c60',1,1,'00000000-0000-0000-0000-000000000001',1767614400001000,'lost',1000,'WorkerLost','worker lost: the lease of crashed 1 (00000000-0000-0000-0000-000000000001) ran out','',NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e04a-756e-800d-7c26ff9a2c60',2,2,'00000000-0000-0000-0000-000000000002',1767614400002000,'lost',1000,'WorkerLost','worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out','',NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e05d-7423-9524-f6f42db91f5e',1,1,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,'snoozed',5833,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e',1,1,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,'snoozed',24630,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e064-744f-9415-2818d64e49fa',1,1,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,'snoozed',14247,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e064-744f-9415-2818d64e49fa',2,1,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,'snoozed',11850,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e06a-7a6d-9363-e37b88ee181c',1,1,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,'failed',575,'rota.signals.Abandon','sold out','Traceback (most recent call last):
  File "/tmp/tmpgdigib6j/tests/released/theatre.py", line 53, in _ticket
    raise Abandon("sold out")
rota.signals.Abandon: sold out',NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e0dc-74a9-a242-035c381d72dc',1,1,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,'again',522,'ValueError','a guest is rude','Traceback (most recent call last):
  File "/tmp/tmpgdigib6j/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude','call_failed');
INSERT INTO "rota_attempts" VALUES('01a2cf94-e0d2-722c-90d7-651ee9a75aa9',1,1,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,'again',522,'ValueError','a guest is rude','Traceback (most recent call last):
  File "/tmp/tmpgdigib6j/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude','call_failed');
INSERT INTO "rota_attempts" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6',1,1,'01a2cf94-e228-760e-a4e2-0a451e606b17',1767614400000000,'snoozed',24111,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9',1,1,'01a2cf94-e228-760e-a4e2-0a451e606b17',1767614400000000,'snoozed',15908,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2cf94-e221-73eb-b438-1ff3e927ae46',1,1,'01a2cf94-e228-760e-a4e2-0a451e606b17',1767614400000000,'snoozed',12022,NULL,NULL,NULL,NULL);
CREATE TABLE rota_finished_counts (
    queue text not null,
    task text not null,
    state text not null,
    jobs integer not null,
    oldest integer not null,
    primary key (queue, task, state)
) without rowid;
INSERT INTO "rota_finished_counts" VALUES('default','square','failed',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('greetings','greet','succeeded',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('items','index','succeeded',2,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('parts','square','succeeded',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('sales','sell','succeeded',2,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('stage','receipt','succeeded',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('tickets','ticket','cancelled',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('tickets','ticket','failed',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('tickets','ticket','succeeded',3,1767614400000000);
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
, context text, sequence text, halt boolean, ticket bigint, fair text, version integer, cancelled_by text);
INSERT INTO "rota_history" VALUES('01a2cf94-db73-7e50-9426-89754edc558a','square','default','failed',0,1767614400000000,1767614400000000,1,0,5,'{"n":-1}',NULL,0,'01a2cf94-daf5-7401-b000-2c140aa1a3f1',1767614400000000,1767614400000000,588,NULL,'negative',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-db33-7d44-8127-82e9ff07b80a','square','parts','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":2}',NULL,0,'01a2cf94-def0-7e55-8e57-9574045af846',1767614400000000,1767614400000000,153,'4',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-df7c-74be-93e5-5709133c8862','index','items','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"words":"read"}',NULL,0,'01a2cf94-df84-7290-87ce-b1020b46b3ae',1767614400000000,1767614400000000,4646,'"READ"',NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-df67-7f2d-885b-9480ef99385f','index','items','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"words":"rated"}',NULL,0,'01a2cf94-df84-7290-87ce-b1020b46b3ae',1767614400000000,1767614400000000,4646,'"RATED"',NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-df81-75fb-8c11-2a2395a59b99','greet','greetings','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"name":"Ada"}',NULL,0,'01a2cf94-df84-7290-87ce-b1020b46b3ae',1767614400000000,1767614400000000,373,'"Ada"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-e066-7417-b191-2d816758f2cd','receipt','stage','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{}',NULL,0,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,1767614400000000,124,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-e069-795a-b25d-9f4ee8ba7c9b','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":0}',NULL,0,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,1767614400000000,168,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-e06a-7a6d-9363-e37b88ee181c','ticket','tickets','failed',0,1767614400000000,1767614400000000,1,0,5,'{"number":-1}',NULL,0,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,1767614400000000,575,NULL,'sold out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-e06f-7a0d-829c-cf502c910460','ticket','tickets','cancelled',0,1767614400000000,1767614400000000,0,0,5,'{"number":1}',NULL,0,NULL,NULL,1767614400000000,NULL,NULL,'dependency 01a2cf94-e06a-7a6d-9363-e37b88ee181c failed: sold out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,'01a2cf94-e06a-7a6d-9363-e37b88ee181c');
INSERT INTO "rota_history" VALUES('01a2cf94-e078-7710-9267-0c0b62e16274','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":3}','daily',0,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,1767614400000000,133,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-e0c4-7e93-827e-c38ad8660027','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":4}',NULL,0,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,1767614400000000,126,NULL,NULL,NULL,'{"rota.user":"ada"}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-e0e4-7dc4-bc53-3c5d5d87eaf2','sell','sales','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"agent":"acme"}',NULL,0,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,1767614400000000,143,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2cf94-e0f1-7f73-85ce-0418609615ef','sell','sales','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"agent":"other"}',NULL,0,'01a2cf94-e119-70bb-8e89-0ddd667fdfe5',1767614400000000,1767614400000000,117,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
, held_limit text, held_key text, context text, expires_at bigint, replaced integer, max_due bigint, awaited boolean, waits integer, not_before bigint, sequence text, ticket bigint, started integer, at_most_once boolean, listening boolean, woken boolean, halt boolean, stream_writes integer, fair text, leads integer, losses integer not null default 0, version integer, spared integer);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dabd-750e-92b2-971c209ed103','sleep','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dac5-7522-85ae-15c4febb51ad','gather','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dac9-738b-bf6a-d786fcb298eb','gather_in_time','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dacd-7359-b4d8-2171b562223e','gather_too_late','default','{}',0,1767614700000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dad1-70b4-8007-e783a95200d3','gather_failed','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e','signal','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992','race','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dade-7d8b-9fcc-88c8dd4e749b','caught','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dae1-7b43-bc89-a5d1a016661d','concurrent','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add','threads','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678','nested','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-daf1-75a3-a0a5-5dc8f56885e5','stream','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,2,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-db33-7e19-ae48-ca4dd419e5e9','square','parts','{"n":3}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-db50-77ee-a636-1a5a34c3288f','square','later','{"n":4}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-db62-70c9-b2aa-08b604459b1d','square','unserved','{"n":5}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-df78-7500-a110-d26ef3c0b6b6','index','items','{"words":"retried"}',0,1767614430000000,'scheduled',5,NULL,0,1767614400000000,1,0,0,NULL,NULL,0,'busy',NULL,NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfad-7b7b-9060-97a8a0c7dec8','index','items','{"words":"waits"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfae-7c50-890e-fd9885ce58ac','index','items','{"words":"waits too"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfb4-7a8c-8a1e-54e45fea5c35','index','items','{"words":"full"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfbc-7409-8e70-ecf128e19467','index','items','{"words":"fuller"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfc0-7476-81c8-566da16f5293','index','items','{"words":"fullest"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfc8-7570-b9b2-682b8fb7622a','index','items','{"words":"delayed"}',0,1767618060000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["4e732ddd976fb896d534e322c2930b2a",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfcb-7910-ad10-0b369cbd9033','greet','greetings','{"name":"Grace"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfd4-765f-b0c9-177eb2a4a1e4','index','items','{"words":"pending"}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["3e7f1015aad5ce045b771d14b3d9267d",3,60000000]}',NULL,NULL,NULL,NULL,1,1767614460000000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfdc-794b-957f-ff9748178cf6','paid','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfe0-7894-b020-a00a4f5d6e99','declined','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-dfe4-795b-a867-83fe75e92903','declined_unread','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e04a-756e-800d-7c26ff9a2c60','crash','crashes','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,2,0,0,NULL,NULL,0,'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,2,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e05d-7423-9524-f6f42db91f5e','tour','stage','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,2,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','chat','stage','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e064-744f-9415-2818d64e49fa','season','stage','{"number":2}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e0d2-722c-90d7-651ee9a75aa9','seat','seats','{"guests":"rude"}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,'a guest is rude',NULL,NULL,NULL,'{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,1);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e0dc-74a9-a242-035c381d72dc','seat','seats','{"guests":"polite"}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,'a guest is rude',NULL,NULL,NULL,'{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,1);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e0ec-7514-88a7-bfdb341ff8a8','sell','sales','{"agent":"acme"}',0,1767614400000000,'held',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,'sales','"acme"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e0fc-74c6-92a7-786fc6a5e831','sell','sales','{"agent":"other"}',0,1767614400000000,'held',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,'sales','"other"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','cart','stalls','{"label":"tea"}',0,1767614400000000,'queued',5,'ada',0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','auction','stalls','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,1,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2cf94-e221-73eb-b438-1ff3e927ae46','deliver','stalls','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.metadata":{"customer":"acme"}}',NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
CREATE TABLE rota_key_sizes (
    name text not null,
    key text not null,
    size text not null,
    primary key (name, key)
) without rowid;
INSERT INTO "rota_key_sizes" VALUES('sales','"acme"','1/m');
CREATE TABLE rota_keys (
    task text not null,
    key text not null,
    job text not null,
    created_at integer not null,
    expires_at integer,
    digest text,
    jobs text,
    primary key (task, key)
) without rowid;
INSERT INTO "rota_keys" VALUES('','c8fcb89bfb67444afd4df529c2b46282','01a2cf94-e0c4-7e93-827e-c38ad8660027',1767614400000000,1767700800000000,'2699fe8a6c91e605111a15ced0fa3c5c','["01a2cf94-e0c4-7e93-827e-c38ad8660027"]');
INSERT INTO "rota_keys" VALUES('','message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5','01a2cf94-e284-77dc-8804-967981114226',1767614400000000,1768219200000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('','message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710','01a2cf94-e294-7755-86c8-0b48b88cc8a7',1767614400000000,1768219200000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('','message 666a09be8ffc00a4ca873fe9365d0c16b0b248f0c24089118b5ae51d4327aed5','01a2cf94-e212-791c-8b3b-efca8cdec4d6',1767614400000000,1768219200000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('','message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660','01a2cf94-e29a-7288-b99e-b0d9a2ed9ea0',1767614400000000,1768219200000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('ticket','daily','01a2cf94-e078-7710-9267-0c0b62e16274',1767614400000000,1767700800000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('ticket','forever','01a2cf94-e072-7879-8e54-e598315477f1',1767614400000000,NULL,NULL,NULL);
CREATE TABLE rota_limits (
    name text primary key,
    size text not null
);
CREATE TABLE rota_links (
    job text not null,
    name text not null,
    n integer not null,
    parent text,
    is_strict boolean not null,
    output boolean not null,
    stage text not null,
    outcome text,
    position bigint,
    reason text,
    result text, arrival integer,
    primary key (job, name, n)
);
INSERT INTO "rota_links" VALUES('01a2cf94-dabd-750e-92b2-971c209ed103','charge',0,NULL,0,0,'counted','succeeded',1,NULL,'"charge"  				 		  	 		 		 		 	  						 		  	   				 	 	 	 			 	 				     	 	  		    			  		 		 	  	  				 	 	   	 					  	  						    	',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dabd-750e-92b2-971c209ed103','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dac5-7522-85ae-15c4febb51ad','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":2,"task square":0,"field n":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dac5-7522-85ae-15c4febb51ad','squares',1,'01a2cf94-db33-7d44-8127-82e9ff07b80a',0,1,'counted','succeeded',NULL,NULL,'4',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dac5-7522-85ae-15c4febb51ad','squares',2,'01a2cf94-db33-7e19-ae48-ca4dd419e5e9',0,1,'open',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dac9-738b-bf6a-d786fcb298eb','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767618000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dac9-738b-bf6a-d786fcb298eb','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"field n":0,"99P3OI9f.0":0}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dac9-738b-bf6a-d786fcb298eb','squares',1,'01a2cf94-db50-77ee-a636-1a5a34c3288f',0,1,'open',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dacd-7359-b4d8-2171b562223e','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767614700000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dacd-7359-b4d8-2171b562223e','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"field n":0,"4j__WFPn.0":0}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dacd-7359-b4d8-2171b562223e','squares',1,'01a2cf94-db62-70c9-b2aa-08b604459b1d',0,1,'open',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad1-70b4-8007-e783a95200d3','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":1,"task square":0,"field n":0,"WwS1I_-H.0":0}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad1-70b4-8007-e783a95200d3','squares',1,'01a2cf94-db73-7e50-9426-89754edc558a',0,1,'counted','failed',NULL,'negative',NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e','draft',0,NULL,0,0,'counted','succeeded',1,NULL,'"draft"	 	 	 		 			 				 	  		   	 				 		 	 			 	  			   		 	  	  				   		   			      				 			 				  	 	  		  		    		  	  		  	  	  ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e','firstexpects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"int","shape":{"kind":"int"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e','firstsignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992','approvesignal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992','rejectsignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dade-7d8b-9fcc-88c8dd4e749b','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]},"text":["same",null],"representation":["json","ConnectionResetError(104, ''reset'')"]}]},"seconds":0.006289427000183423,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"cae66941d9efbd404e4d88758ea67670"}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dade-7d8b-9fcc-88c8dd4e749b','invoice',0,NULL,0,0,'counted','succeeded',2,NULL,'"invoice" 						 			      		  		 		 	 	 		 	 	   	 	   	 				 									 			  				  			 	 	 	   				 							 					   		        				      	',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dade-7d8b-9fcc-88c8dd4e749b','notifyerror0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"classes":[["builtins","ExceptionGroup"],["builtins","BaseExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]],"text":["same",null],"representation":["json","KeyError(''mail'')"]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]],"text":["same",null],"representation":["json","TimeoutError(''sms'')"]}]]]],"attributes":{"message":["json","both"]},"seconds":0.01991643200017279,"text":["same",null],"representation":["json","ExceptionGroup(''both'', [KeyError(''mail''), TimeoutError(''sms'')])"],"arguments":"cae66941d9efbd404e4d88758ea67670"}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dade-7d8b-9fcc-88c8dd4e749b','call',0,NULL,0,0,'counted','succeeded',4,NULL,'"call"  		 		 			 	  		 		 				  		      	 						 								 		    		   	  	       	   	 					     			      	    	  					  				   		  		',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dade-7d8b-9fcc-88c8dd4e749b','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae1-7b43-bc89-a5d1a016661d','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0,"began":{"slow\u001fbegan\u001f0":null}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae1-7b43-bc89-a5d1a016661d','fast',0,NULL,0,0,'counted','succeeded',2,NULL,'"fast" 		 							 		   	 	 	     	  			 	  	  		    		   	     		  		  	 			   					  		  		   	 	 		  		 	       				  	  		  	 		 	 ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae1-7b43-bc89-a5d1a016661d','slow',0,NULL,0,0,'counted','succeeded',3,NULL,'"slow"     			 	 		   			 	 	 		 	 		  				     					 			 		   		   		   				 		   	    	 				 		 	   	 	  		  		 	  	 			  			   	 		',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae1-7b43-bc89-a5d1a016661d','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add','page 1',0,NULL,0,0,'counted','succeeded',2,NULL,'"page 1"  		 	  			    	   		  		  		 	  	 	  	 			  		  	 	 	  		 					 	   		  	 	  	  					 	 		 	 		        		  	 			  		 	 	  	  		',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add','seen1',0,NULL,0,0,'counted','succeeded',3,NULL,'{"seconds":0.0,"began":{"page 2\u001fbegan\u001f0":"page 1"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add','page 2',0,NULL,0,0,'counted','succeeded',4,NULL,'"page 2"	 			 	 		   		  		 			 		   	  		 			   	   	 		 		 		  		       	  	 	 	 	  	 						 			 			  		 			  	  	      	  				  		 	 ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add','seen2',0,NULL,0,0,'counted','succeeded',5,NULL,'{"seconds":0.0,"began":{"page 3\u001fbegan\u001f0":"page 2"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add','page 3',0,NULL,0,0,'counted','succeeded',6,NULL,'"page 3"	  	 			    	 	 		 	 	  	     		   	   		 	 			   	 		  	 			  		     		  	      		 	    		 			  	   								 	 	 	 	    						 ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dae9-7200-89d0-c6bb969a8add','cool off',0,NULL,0,0,'counted','succeeded',7,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"inside":{"pick\u001ferror\u001f0":"finished\u001ferror\u001f0"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678','pick',0,NULL,0,0,'counted','succeeded',2,NULL,'"pick"   		 		 	 	 	 	   	 			    		 	   	  			 	   	  			   	 	 		 	  	 		   		  	   		 	 		  	 			      		 			  	 					     		   	  ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678','finished',0,NULL,0,0,'counted','succeeded',3,NULL,'"pick"		  	 	 			  		  		 	  	 	     			 		  				 					 				 	 	       	  			  	  		 		   	    			 	 		   			 	 	  		  			 		  			    ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678','seen1',0,NULL,0,0,'counted','succeeded',4,NULL,'{"inside":{"pack\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678','pack',0,NULL,0,0,'counted','succeeded',5,NULL,'"pack" 			 			 		  	 	   	 			    						 		  		 					     		  	   						 	   		   	 	 	   			  	     		    						  					    	 			 			 ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678','seen2',0,NULL,0,0,'counted','succeeded',6,NULL,'{"inside":{"cool off\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daed-727e-bb1f-54c0111aa678','cool off',0,NULL,0,0,'counted','succeeded',7,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daf1-75a3-a0a5-5dc8f56885e5','wordsstream0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",115,"tea",1]',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daf1-75a3-a0a5-5dc8f56885e5','wordsstream0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",229,"is",1]',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daf1-75a3-a0a5-5dc8f56885e5','begin',0,NULL,0,0,'counted','succeeded',1,NULL,'"tea is"				 	    					   		   	  			  		  		 	    	   	  	    	  	     		       		  	  	 		 		   	 					  			 	 						 	 	  	     	 			',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daf1-75a3-a0a5-5dc8f56885e5','goexpects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-daf1-75a3-a0a5-5dc8f56885e5','gosignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad1-70b4-8007-e783a95200d3','squareserror0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2cf94-db73-7e50-9426-89754edc558a failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2cf94-db73-7e50-9426-89754edc558a failed: negative"]],"seconds":0.00558270800001992,"text":["same",null],"representation":["json","GatherFailed(\"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2cf94-db73-7e50-9426-89754edc558a failed: negative\")"],"outcomes":{"1":["failed","negative"]}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad1-70b4-8007-e783a95200d3','refund',0,NULL,0,0,'counted','succeeded',3,NULL,'"refund" 	  		  		   	  	 	  	 	 				 		  	  	 			       					 	  	 			  			 	      	  	 	  		 	 	 	 		 	 	 		  				  			      					 	  ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad1-70b4-8007-e783a95200d3','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e','firstsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'1',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992','rejectsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"too dear"',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e','goexpects0',0,NULL,0,0,'counted','succeeded',4,NULL,'{"name":"str","shape":{"kind":"str"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad5-7349-8fae-1e3fd78e934e','gosignal0',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767618000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992','rejectseen0',0,NULL,0,0,'counted','succeeded',4,NULL,'{"waits":true}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dad9-72ba-88f2-e626f3c33992','seenapprovesignal00',0,NULL,0,0,'counted','succeeded',6,NULL,'{}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dfd4-765f-b0c9-177eb2a4a1e4','',1,'01a2cf94-dfcb-7910-ad10-0b369cbd9033',1,0,'open',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dfdc-794b-957f-ff9748178cf6','pay',0,NULL,0,0,'counted','succeeded',1,NULL,'null	 	 	    		 			  	  			    			 				    				  		  			 		   	 	 		 		 	   	   	      									  			 	 			 			 	 		      					 	   ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dfdc-794b-957f-ff9748178cf6','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dfe0-7894-b020-a00a4f5d6e99','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.001945365999972637,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dfe0-7894-b020-a00a4f5d6e99','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dfe4-795b-a867-83fe75e92903','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dfe4-795b-a867-83fe75e92903','payseen0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"error":{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.006600644000172906,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-dfe4-795b-a867-83fe75e92903','cool off',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e06f-7a0d-829c-cf502c910460','',1,'01a2cf94-e06a-7a6d-9363-e37b88ee181c',1,0,'counted','failed',NULL,'sold out',NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','postedline',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','line #1signal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"read"',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','postedlineevent-1',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,1767614400000000);
INSERT INTO "rota_links" VALUES('01a2cf94-e05d-7423-9524-f6f42db91f5e','travel',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','line #1signal0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":253370764800000000,"message":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','line #2expects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','line #2signal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000,"message":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e064-744f-9415-2818d64e49fa','play',0,NULL,0,0,'counted','succeeded',1,NULL,'"play 2"  	       			 		  				   	 				      	  	   	  		     		    		   	   	 		 		    	 	  	 		 		 	 			 	  			    	 		     	 		 	  	 ',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e064-744f-9415-2818d64e49fa','break',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','lineinbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"unread"',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2cf94-e05f-78e6-b838-9e704fe8cd6e','postedlineevent-2',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,1767614400000001);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','posteditem',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','item #1signal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"tea"',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','posteditemtea',1,NULL,0,0,'counted','succeeded',NULL,NULL,'["message 666a09be8ffc00a4ca873fe9365d0c16b0b248f0c24089118b5ae51d4327aed5","01a2cf94-e212-791c-8b3b-efca8cdec4d6"]',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','opensignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'null',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','item #1signal0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":253370764800000000,"message":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','item #2expects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','item #2signal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000,"message":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','any(cancel, open) #1signal0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"any":["cancel","open"],"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','any(cancel, open) #1signal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"open"',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','any(ask, bid, close) #1signal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"any":["ask","bid","close"],"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e221-73eb-b438-1ff3e927ae46','ringattempt0rejected0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"number":1,"max_attempts":2,"summary":"ConnectionError: ring","until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','iteminbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"milk"',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','posteditemmilk',1,NULL,0,0,'counted','succeeded',NULL,NULL,'["message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5","01a2cf94-e284-77dc-8804-967981114226"]',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','itemenvelope0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'{"job":{"id":"01a2cf94-e284-77dc-8804-967981114226","task":"cart","queue":"stalls","args":"{\"label\":\"milk\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"milk\"","posted":"\u001fposted\u001fitem\u001emilk","id_key":"message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5"}',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','iteminbox0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'"jam"',1767614400000002);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','posteditemjam',1,NULL,0,0,'counted','succeeded',NULL,NULL,'["message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710","01a2cf94-e294-7755-86c8-0b48b88cc8a7"]',1767614400000002);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','itemenvelope0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'{"job":{"id":"01a2cf94-e294-7755-86c8-0b48b88cc8a7","task":"cart","queue":"stalls","args":"{\"label\":\"jam\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"jam\"","posted":"\u001fposted\u001fitem\u001ejam","id_key":"message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710"}',1767614400000002);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','iteminbox0',3,NULL,0,0,'counted','succeeded',NULL,NULL,'"bread"',1767614400000003);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','posteditembread',1,NULL,0,0,'counted','succeeded',NULL,NULL,'["message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660","01a2cf94-e29a-7288-b99e-b0d9a2ed9ea0"]',1767614400000003);
INSERT INTO "rota_links" VALUES('01a2cf94-e212-791c-8b3b-efca8cdec4d6','itemenvelope0',3,NULL,0,0,'counted','succeeded',NULL,NULL,'{"job":{"id":"01a2cf94-e29a-7288-b99e-b0d9a2ed9ea0","task":"cart","queue":"stalls","args":"{\"label\":\"bread\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"bread\"","posted":"\u001fposted\u001fitem\u001ebread","id_key":"message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660"}',1767614400000003);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','postedbid',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','bidinbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'1',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','closesignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'null',1767614400000002);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','postedask',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2cf94-e21d-75e0-af62-cf259f0603c9','askinbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'2',1767614400000003);
CREATE TABLE rota_logs (
    job text not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);
INSERT INTO "rota_logs" VALUES('01a2cf94-df7c-74be-93e5-5709133c8862',1,1,'[[0,0,"","","{\"leader\":\"01a2cf94-df7c-74be-93e5-5709133c8862\",\"claim\":1,\"size\":3,\"items\":[\"01a2cf94-df67-7f2d-885b-9480ef99385f\",\"01a2cf94-df78-7500-a110-d26ef3c0b6b6\",\"01a2cf94-df7c-74be-93e5-5709133c8862\"]}"]]');
INSERT INTO "rota_logs" VALUES('01a2cf94-df67-7f2d-885b-9480ef99385f',1,1,'[[0,0,"","","{\"leader\":\"01a2cf94-df7c-74be-93e5-5709133c8862\",\"claim\":1,\"size\":3}"]]');
INSERT INTO "rota_logs" VALUES('01a2cf94-df78-7500-a110-d26ef3c0b6b6',1,1,'[[0,0,"","","{\"leader\":\"01a2cf94-df7c-74be-93e5-5709133c8862\",\"claim\":1,\"size\":3,\"items\":[\"01a2cf94-df67-7f2d-885b-9480ef99385f\",\"01a2cf94-df78-7500-a110-d26ef3c0b6b6\",\"01a2cf94-df7c-74be-93e5-5709133c8862\"],\"source\":[\"01a2cf94-df78-7500-a110-d26ef3c0b6b6\",1]}"]]');
INSERT INTO "rota_logs" VALUES('01a2cf94-df81-75fb-8c11-2a2395a59b99',1,1,'[[1,1798778970014624,"INFO","stdout","hello, Ada"]]');
INSERT INTO "rota_logs" VALUES('01a2cf94-e0dc-74a9-a242-035c381d72dc',1,1,'[[0,0,"","","{\"leader\":\"01a2cf94-e0dc-74a9-a242-035c381d72dc\",\"claim\":1,\"size\":2,\"items\":[\"01a2cf94-e0d2-722c-90d7-651ee9a75aa9\",\"01a2cf94-e0dc-74a9-a242-035c381d72dc\"],\"source\":[\"01a2cf94-e0dc-74a9-a242-035c381d72dc\",1]}"]]');
INSERT INTO "rota_logs" VALUES('01a2cf94-e0d2-722c-90d7-651ee9a75aa9',1,1,'[[0,0,"","","{\"leader\":\"01a2cf94-e0dc-74a9-a242-035c381d72dc\",\"claim\":1,\"size\":2,\"items\":[\"01a2cf94-e0d2-722c-90d7-651ee9a75aa9\",\"01a2cf94-e0dc-74a9-a242-035c381d72dc\"],\"source\":[\"01a2cf94-e0dc-74a9-a242-035c381d72dc\",1]}"]]');
CREATE TABLE rota_metrics (
    series text not null,
    position integer not null,
    data text not null,
    primary key (series, position)
);
INSERT INTO "rota_metrics" VALUES('version',0,'[1767614400000000,"01a2cf94-dedf-7d24-a4a7-d855eca8421c"]');
INSERT INTO "rota_metrics" VALUES('index',0,'{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"24":1},248726,248726,248726],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"19":1},42733,42733,42733],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"17":1},24634,24634,24634],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"16":1,"18":1},47676,16346,31330],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"15":1},14209,14209,14209],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"16":1},18096,18096,18096],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"19":1},37880,37880,37880],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"18":1},27415,27415,27415],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"16":1},16083,16083,16083],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"18":1},34923,34923,34923],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"6":1},588,588,588],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"18":1},31624,31624,31624],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"20":1},60250,60250,60250],[{"0":1},0,0,0],0,0,0,0]]],"writers":{}}');
INSERT INTO "rota_metrics" VALUES('[60]',1767614400000000,'[[0,1,0,13,0,0,0,[{"24":1,"19":2,"17":1,"16":3,"18":4,"15":1,"6":1,"20":1},604837,588,248726],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600]',1767614400000000,'[[0,1,0,13,0,0,0,[{"24":1,"19":2,"17":1,"16":3,"18":4,"15":1,"6":1,"20":1},604837,588,248726],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"24":1,"19":2,"17":1,"16":3,"18":4,"15":1,"6":1,"20":1},604837,588,248726],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"24":1,"19":2,"17":1,"16":3,"18":4,"15":1,"6":1,"20":1},604837,588,248726],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"24":1},248726,248726,248726],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"24":1},248726,248726,248726],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"19":1},42733,42733,42733],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"19":1},42733,42733,42733],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"17":1},24634,24634,24634],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"17":1},24634,24634,24634],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"16":1,"18":1},47676,16346,31330],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"16":1,"18":1},47676,16346,31330],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},14209,14209,14209],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},14209,14209,14209],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"16":1},18096,18096,18096],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"16":1},18096,18096,18096],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"19":1},37880,37880,37880],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"19":1},37880,37880,37880],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},27415,27415,27415],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},27415,27415,27415],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"16":1},16083,16083,16083],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"16":1},16083,16083,16083],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},34923,34923,34923],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},34923,34923,34923],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"6":1},588,588,588],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"6":1},588,588,588],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},31624,31624,31624],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},31624,31624,31624],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"20":1},60250,60250,60250],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"20":1},60250,60250,60250],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('streaks-version',0,'01a2cf94-e27f-7552-b9d6-b65526c80027');
INSERT INTO "rota_metrics" VALUES('streaks',277584697364978,'{"task":"sleep","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',98076105563875,'{"task":"gather","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',9304380238899,'{"task":"gather_in_time","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',51314609666327,'{"task":"gather_too_late","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',179136307715373,'{"task":"gather_failed","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',41326717372757,'{"task":"signal","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',140062656106262,'{"task":"race","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',166455903702372,'{"task":"caught","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',237426613162921,'{"task":"concurrent","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',158554288103712,'{"task":"threads","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',138671184401630,'{"task":"nested","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',242745925663291,'{"task":"stream","queue":"default","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',160560715219841,'{"task":"square","queue":"default","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999,"failures":[{"id":"01a2cf94-db73-7e50-9426-89754edc558a","at":1767614400000000,"error_type":"rota.signals.Abandon","schedule":null}]}');
INSERT INTO "rota_metrics" VALUES('pending',215741899812284,'["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"2":1},153,153,153],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO "rota_metrics" VALUES('pending',126351611510694,'["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"16":1},16540,16540,16540],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"18":1},34712,34712,34712],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('pending',16893847758302,'["",1,[[1767614400000000,"items","index",[2,0,1,0,0,0,0,[{"12":3},13938,4646,4646],[{"0":3},0,0,0],1,3,0,1767614400999999]],[1767614400000000,"greetings","greet",[1,0,0,0,0,0,0,[{"5":1},373,373,373],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO "rota_metrics" VALUES('streaks',254398765078658,'{"task":"index","queue":"items","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO "rota_metrics" VALUES('streaks',94076352004193,'{"task":"greet","queue":"greetings","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO "rota_metrics" VALUES('audit',1767614400000000,'{"at":1767614400000000,"user":"ops","source":"cli","action":"edit","description":"changed 1 job","jobs":1,"ids":["01a2cf94-dfcb-7910-ad10-0b369cbd9033"]}');
INSERT INTO "rota_metrics" VALUES('audit-jobs-19',1767614400000000,'["0b369cbd9033"]');
INSERT INTO "rota_metrics" VALUES('pending',279041101647008,'["",1,[[1767614400000000,"strict","paid",[0,0,0,1,0,0,0,[{"15":1},11665,11665,11665],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined",[0,0,0,1,0,0,0,[{"15":1},11608,11608,11608],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined_unread",[0,0,0,1,0,0,0,[{"18":1},33040,33040,33040],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('streaks',155470001519568,'{"task":"paid","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',213128666699181,'{"task":"declined","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',32566040325504,'{"task":"declined_unread","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('pending',139100898071228,'["",1,[[1767614400000000,"stage","tour",[0,0,0,1,0,0,0,[{"13":1},5833,5833,5833],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","chat",[0,0,0,1,0,0,0,[{"17":1},24630,24630,24630],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","season",[0,0,0,2,0,0,0,[{"15":2},26097,11850,14247],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"stage","receipt",[1,0,0,0,0,0,0,[{"1":1},124,124,124],[{"0":1},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"tickets","ticket",[4,1,0,0,0,0,0,[{"1":3,"2":1,"6":1},1139,126,575],[{"0":5},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"seats","seat",[0,0,2,0,0,0,0,[{"6":2},1044,522,522],[{"0":2},0,0,0],1,2,0,0]],[1767614400000000,"sales","sell",[2,0,0,0,0,0,0,[{"1":2},260,117,143],[{"0":2},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO "rota_metrics" VALUES('streaks',32498833646204,'{"task":"tour","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',116601040869427,'{"task":"chat","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',129563654122822,'{"task":"season","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',123591017512291,'{"task":"receipt","queue":"stage","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO "rota_metrics" VALUES('streaks',280772201784092,'{"task":"ticket","queue":"tickets","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999,"failures":[{"id":"01a2cf94-e06a-7a6d-9363-e37b88ee181c","at":1767614400000000,"error_type":"rota.signals.Abandon","schedule":null}]}');
INSERT INTO "rota_metrics" VALUES('streaks',184609776112529,'{"task":"seat","queue":"seats","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',91017646361798,'{"task":"sell","queue":"sales","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO "rota_metrics" VALUES('pending',166484797955977,'["",1,[[1767614400000000,"stalls","cart",[0,0,0,1,0,0,0,[{"17":1},24111,24111,24111],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stalls","auction",[0,0,0,1,0,0,0,[{"16":1},15908,15908,15908],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stalls","deliver",[0,0,0,1,0,0,0,[{"15":1},12022,12022,12022],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('streaks',262078370234392,'{"task":"cart","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',206644429313094,'{"task":"auction","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',162305125990827,'{"task":"deliver","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
CREATE TABLE rota_migrations (version integer primary key, name text not null, applied_at bigint not null, needs integer not null default 2);
INSERT INTO "rota_migrations" VALUES(1,'0001_tables',1798778968632912,2);
INSERT INTO "rota_migrations" VALUES(2,'0002_limits',1798778968634993,2);
INSERT INTO "rota_migrations" VALUES(3,'0003_queues',1798778968635265,2);
INSERT INTO "rota_migrations" VALUES(4,'0004_context',1798778968636485,2);
INSERT INTO "rota_migrations" VALUES(5,'0005_trouble',1798778968637132,2);
INSERT INTO "rota_migrations" VALUES(6,'0006_needs',1798778968637748,2);
INSERT INTO "rota_migrations" VALUES(7,'0007_places',1798778968645677,2);
INSERT INTO "rota_migrations" VALUES(9,'0009_worker_limits',1798778968647341,2);
INSERT INTO "rota_migrations" VALUES(10,'0010_schedules',1798778968647688,2);
INSERT INTO "rota_migrations" VALUES(11,'0011_space_for_claims',1798778968647761,2);
INSERT INTO "rota_migrations" VALUES(12,'0012_history',1798778968648034,2);
INSERT INTO "rota_migrations" VALUES(13,'0013_finished_counts',1798778968649128,2);
INSERT INTO "rota_migrations" VALUES(14,'0014_expiry_and_debounce',1798778968658064,2);
INSERT INTO "rota_migrations" VALUES(15,'0015_wakeups',1798778968658182,2);
INSERT INTO "rota_migrations" VALUES(16,'0016_workflows',1798778968664742,2);
INSERT INTO "rota_migrations" VALUES(17,'0017_starts',1798778968672440,2);
INSERT INTO "rota_migrations" VALUES(18,'0018_counter_search_path',1798778968672572,2);
INSERT INTO "rota_migrations" VALUES(19,'0019_watches',1798778968672604,2);
INSERT INTO "rota_migrations" VALUES(20,'0020_enqueue_function',1798778968672634,2);
INSERT INTO "rota_migrations" VALUES(21,'0021_changed_by',1798778968672653,2);
INSERT INTO "rota_migrations" VALUES(22,'0022_stored_schedules',1798778968674416,2);
INSERT INTO "rota_migrations" VALUES(23,'0023_declared_at_most_once',1798778968675635,2);
INSERT INTO "rota_migrations" VALUES(24,'0024_signals',1798778968682827,2);
INSERT INTO "rota_migrations" VALUES(25,'0025_sharing',1798778968694891,2);
INSERT INTO "rota_migrations" VALUES(26,'0026_any_locale',1798778968694987,2);
INSERT INTO "rota_migrations" VALUES(27,'0027_job_logs',1798778968695240,2);
INSERT INTO "rota_migrations" VALUES(28,'0028_fleets',1798778968695311,2);
INSERT INTO "rota_migrations" VALUES(29,'0029_batches',1798778968701428,2);
INSERT INTO "rota_migrations" VALUES(30,'0030_losses',1798778968702921,2);
INSERT INTO "rota_migrations" VALUES(31,'0031_permit_ids',1798778968703032,2);
INSERT INTO "rota_migrations" VALUES(32,'0032_versions',1798778968716959,2);
INSERT INTO "rota_migrations" VALUES(33,'0033_lasting_keys',1798778968717512,2);
INSERT INTO "rota_migrations" VALUES(34,'0034_key_sizes_and_retention',1798778968720806,2);
INSERT INTO "rota_migrations" VALUES(35,'0035_worker_requests',1798778968728974,2);
INSERT INTO "rota_migrations" VALUES(36,'0036_arrivals',1798778968730519,2);
INSERT INTO "rota_migrations" VALUES(37,'0037_envelopes',1798778968731184,37);
CREATE TABLE rota_places (
    id integer primary key,
    name text not null,
    key text not null,
    taken integer not null,
    jobs text not null
, adopted integer not null default 0);
CREATE TABLE rota_pruning (
    id integer primary key,
    positions text not null
);
CREATE TABLE rota_queues (
    name text primary key,
    paused_at integer not null,
    paused_until integer,
    paused_by text not null
);
INSERT INTO "rota_queues" VALUES('all queues',1767614400000000,NULL,'');
CREATE TABLE rota_rooms (
    name text not null,
    key text not null,
    started_at integer,
    keep_until integer,
    closed_until integer,
    opens_at integer,
    look_at integer, turns text, used real, wanted bigint,
    primary key (name, key)
);
INSERT INTO "rota_rooms" VALUES('sales','"acme"',1767614400000000,1767618060000000,NULL,1767614460000000,1767614400000000,NULL,NULL,NULL);
INSERT INTO "rota_rooms" VALUES('sales','"other"',1767614400000000,1767621600000000,NULL,1767618000000000,1767614400000000,NULL,NULL,NULL);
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
    missed integer not null, runs text not null default '',
    primary key (task, name)
);
CREATE TABLE "rota_slots" (
    job text not null,
    claim integer not null,
    name text not null,
    key text not null,
    kept integer not null default 0 check (kept = 1)
);
CREATE TABLE rota_stored_schedules (
    task text not null,
    name text not null,
    next_at bigint not null,
    revision text not null,
    data text not null,
    primary key (task, name)
);
INSERT INTO "rota_stored_schedules" VALUES('digest','default',1767615300000000,'d2c86dc6d7a5f063','{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"queue\":\"digests\"}","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"d2c86dc6d7a5f063","inherited":["queue","max_attempts","expires","fair"]}');
INSERT INTO "rota_stored_schedules" VALUES('show','bounded',1767729600000000,'bc632af4e6e43cdd','{"state":{"task":"show","name":"bounded","cron":"0 20 * * * from 2026-01-06T12:00:00+00:00 until 2026-01-08T12:00:00+00:00","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767729600000000,"keep_until":1768334400000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"bounded\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"bc632af4e6e43cdd","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO "rota_stored_schedules" VALUES('show','zoned',1774699200000000,'a851e0a519d67542','{"state":{"task":"show","name":"zoned","cron":"@every 1d in Europe/Berlin from 2026-03-28T12:00:00+00:00","zone":"Europe/Berlin","worker":"","settled_at":1767614400000000,"next_at":1774699200000000,"keep_until":1775304000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"zoned\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"a851e0a519d67542","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO "rota_stored_schedules" VALUES('show','once',1767643200000000,'305032b9dec559a3','{"state":{"task":"show","name":"once","cron":"0 20 * * *","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767643200000000,"keep_until":1768248000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"once\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"once","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":253370764800000000,"request":null},"catch_up":3600000000,"revision":"305032b9dec559a3","inherited":["queue","priority","max_attempts","expires","fair"]}');
CREATE TABLE rota_tasks (
    name text primary key,
    queue text not null,
    priority integer not null,
    max_attempts integer not null
, expires bigint, at_most_once boolean not null default false, retention text);
INSERT INTO "rota_tasks" VALUES('auction','stalls',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('cart','stalls',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('caught','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('chat','stage',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('concurrent','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('crash','crashes',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('declined','strict',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('declined_unread','strict',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('deliver','stalls',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('digest','digests',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('gather','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('gather_failed','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('gather_in_time','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('gather_too_late','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('greet','greetings',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('index','items',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('nested','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('paid','strict',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('race','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('receipt','stage',0,5,NULL,0,'{"succeeded":7776000000000}');
INSERT INTO "rota_tasks" VALUES('season','stage',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('seat','seats',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('sell','sales',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('show','shows',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('signal','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('sleep','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('square','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('stream','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('threads','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('ticket','tickets',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('tour','stage',0,5,NULL,0,NULL);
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
, trouble text, limits text, supports integer, records_starts boolean, excluded text, task_versions text, fault text, retentions text, takes_requests integer, request text, quiet integer);
INSERT INTO "rota_workers" VALUES('00000000-0000-0000-0000-000000000003','porter','host',7,'["gate"]','[]',1,3600000000,'0.4.0',1767614400000000,1767618000000000,0,NULL,NULL,37,0,NULL,NULL,NULL,NULL,1,'stop',1);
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
CREATE TRIGGER rota_count_insert after insert on rota_history begin
    insert into rota_finished_counts values (new.queue, new.task, new.state, 1, new.due)
    on conflict (queue, task, state) do update set jobs = jobs + 1, oldest = min(oldest, excluded.oldest);
end;
CREATE TRIGGER rota_count_delete after delete on rota_history begin
    update rota_finished_counts set jobs = jobs - 1 where queue = old.queue and task = old.task and state = old.state;
    delete from rota_finished_counts where queue = old.queue and task = old.task and state = old.state and jobs = 0;
end;
CREATE TRIGGER rota_count_update after update of queue, task, state on rota_history begin
    update rota_finished_counts set jobs = jobs - 1 where queue = old.queue and task = old.task and state = old.state;
    insert into rota_finished_counts values (new.queue, new.task, new.state, 1, new.due)
    on conflict (queue, task, state) do update set jobs = jobs + 1, oldest = min(oldest, excluded.oldest);
end;
CREATE INDEX rota_history_cancelled on rota_history (id) where state = 'cancelled';
CREATE INDEX rota_jobs_expiry on rota_jobs (expires_at) where expires_at is not null;
CREATE TRIGGER rota_refuse_outdated after insert on rota_workers when new.supports is null begin
    select raise(abort, 'the store uses features of a newer Rota: install a newer Rota here')
    where (select max(needs) from rota_migrations) >= 14;
end;
CREATE INDEX rota_jobs_sequence on rota_jobs (sequence, ticket) where sequence is not null;
CREATE INDEX rota_links_parent on rota_links (parent, job) where parent is not null;
CREATE INDEX rota_links_pending on rota_links (job) where stage in ('new', 'ended', 'abandoned');
CREATE INDEX rota_links_steps on rota_links (job, position) where position is not null;
CREATE INDEX rota_stored_schedules_due on rota_stored_schedules (next_at);
CREATE INDEX rota_history_halted on rota_history (sequence, ticket) where halt and state = 'failed';
CREATE INDEX rota_jobs_ready_fair on rota_jobs (queue, priority, fair, due, id)
where state || '' = 'queued' and worker is null and fair is not null;
CREATE INDEX rota_jobs_held_fair on rota_jobs (held_limit, held_key, queue, priority, fair, due, id)
where state || '' = 'held' and fair is not null;
CREATE INDEX rota_jobs_items on rota_jobs (substr(context, 17, 32), due, id) where substr(context, 3, 11) = 'rota.batch"';
CREATE INDEX rota_keys_expiry on rota_keys (expires_at) where expires_at is not null;
CREATE TRIGGER rota_job_ended after delete on rota_jobs when old.awaited or old.waits is not null begin
    update rota_links
    set stage = 'abandoned',
        outcome = coalesce(
            (select state from rota_history where id = old.id),
            case when old.worker is not null and not old.cancelling then 'succeeded' else 'cancelled' end
        )
    where (old.key is not null or old.key_waiting) and job = old.id
      and name like '%' || char(31) || 'envelope' || char(31) || '0';
    update rota_links
    set stage = 'ended',
        (outcome, reason, result) = (
            select state, case when state <> 'succeeded' then reason end, case when output then result end
            from rota_history
            where id = old.id
        )
    where parent = old.id and stage in ('new', 'open', 'abandoned');
    update rota_links
    set stage = 'abandoned'
    where job = old.id and name > '' and stage in ('new', 'open')
      and coalesce((select state = 'cancelled' from rota_history where id = old.id), old.cancelling);
    delete from rota_links
    where job = (select old.id where not exists (select 1 from rota_history where id = old.id)) and stage <> 'abandoned';
    update rota_history set sequence = old.sequence where id = old.id and old.sequence is not null;
end;
COMMIT;
