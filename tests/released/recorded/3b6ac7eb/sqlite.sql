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
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a67-7f28-9fd9-421211afd07e',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',14671,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a69-7af4-b72f-34fb8e02883b',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',8850,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a6b-7054-aec1-2d50998b973a',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',10340,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a6c-73eb-be4a-8635b2f50eb1',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',7114,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a6d-74f3-ab7b-e089b5802b80',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',5034,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',8909,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',26900,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a70-79df-89df-ae316c275243',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',19993,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a71-7a92-9908-d5989756778f',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',32769,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',115852,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',9414,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a75-725f-b63e-5cc24d2f7ab3',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',8618,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8ab4-7222-b90c-3ff5835e8aa8',1,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'failed',387,'rota.signals.Abandon','negative','Traceback (most recent call last):
  File "/tmp/tmplrvab4e_/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative');
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a6d-74f3-ab7b-e089b5802b80',2,1,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,'snoozed',9492,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39',2,1,'01a2c44f-8be8-7c74-b8cb-b2c4ca610230',1767614400000000,'snoozed',7544,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960',2,1,'01a2c44f-8be8-7c74-b8cb-b2c4ca610230',1767614400000000,'snoozed',33411,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8c22-71c6-b2db-ec43e5755584',1,1,'01a2c44f-8c26-735f-af6c-ffceda5cb07c',1767614400000000,'again',473,'OSError','busy','OSError: busy');
INSERT INTO "rota_attempts" VALUES('01a2c44f-8c43-7ddf-8f57-bdc97630fec5',1,1,'01a2c44f-8c47-7173-b83f-a17268123f30',1767614400000000,'snoozed',5501,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8c45-70e3-b028-b564073527dd',1,1,'01a2c44f-8c47-7173-b83f-a17268123f30',1767614400000000,'snoozed',5156,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8c46-7245-a024-5e2509da00f9',1,1,'01a2c44f-8c47-7173-b83f-a17268123f30',1767614400000000,'snoozed',26889,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c44f-8c79-72f5-b9d3-b5a14fb81875',1,1,'00000000-0000-0000-0000-000000000001',1767614400001000,'lost',1000,'WorkerLost','worker lost: the lease of crashed 1 (00000000-0000-0000-0000-000000000001) ran out','');
INSERT INTO "rota_attempts" VALUES('01a2c44f-8c79-72f5-b9d3-b5a14fb81875',2,2,'00000000-0000-0000-0000-000000000002',1767614400002000,'lost',1000,'WorkerLost','worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out','');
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
, context text, sequence text, halt boolean, ticket bigint, fair text);
INSERT INTO "rota_history" VALUES('01a2c44f-8ab4-7222-b90c-3ff5835e8aa8','square','default','failed',0,1767614400000000,1767614400000000,1,0,5,'{"n":-1}',NULL,0,'01a2c44f-8a76-7174-85e3-04558ac900e9',1767614400000000,1767614400000000,387,NULL,'negative',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c44f-8a91-734b-8f68-6137bc48f10a','square','parts','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":2}',NULL,0,'01a2c44f-8bd2-76c4-9a0a-9d4ed332343e',1767614400000000,1767614400000000,245,'4',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c44f-8c23-735f-80bf-4046d4cf0a20','index','items','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"words":"read"}',NULL,0,'01a2c44f-8c26-735f-af6c-ffceda5cb07c',1767614400000000,1767614400000000,473,'"READ"',NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c44f-8c1f-7f4c-9c25-781d5f45f813','index','items','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"words":"rated"}',NULL,0,'01a2c44f-8c26-735f-af6c-ffceda5cb07c',1767614400000000,1767614400000000,473,'"RATED"',NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c44f-8c25-727a-885c-7ed12ab061d3','greet','greetings','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"name":"Ada"}',NULL,0,'01a2c44f-8c26-735f-af6c-ffceda5cb07c',1767614400000000,1767614400000000,365,'"Ada"',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
, held_limit text, held_key text, context text, expires_at bigint, replaced integer, max_due bigint, awaited boolean, waits integer, not_before bigint, sequence text, ticket bigint, started integer, at_most_once boolean, listening boolean, woken boolean, halt boolean, stream_writes integer, fair text, leads integer, losses integer not null default 0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a67-7f28-9fd9-421211afd07e','sleep','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a69-7af4-b72f-34fb8e02883b','gather','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a6b-7054-aec1-2d50998b973a','gather_in_time','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a6c-73eb-be4a-8635b2f50eb1','gather_too_late','default','{}',0,1767614700000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a6d-74f3-ab7b-e089b5802b80','gather_failed','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39','signal','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960','race','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a70-79df-89df-ae316c275243','caught','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a71-7a92-9908-d5989756778f','concurrent','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0','threads','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076','nested','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a75-725f-b63e-5cc24d2f7ab3','stream','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,2,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a91-7441-ae16-7fac9b377d46','square','parts','{"n":3}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8a9e-7a43-9160-47c2aacf8738','square','later','{"n":4}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8aab-7c59-bd2f-f3dd84daec14','square','unserved','{"n":5}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c22-71c6-b2db-ec43e5755584','index','items','{"words":"retried"}',0,1767614430000000,'scheduled',5,NULL,0,1767614400000000,1,0,0,NULL,NULL,0,'busy',NULL,NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c38-714f-82ed-d780ec08a551','index','items','{"words":"waits"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c39-7514-b6c2-bd4bee07877f','index','items','{"words":"waits too"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c3a-7451-85c4-3ef1b3052927','index','items','{"words":"full"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c3b-738d-8c13-644ac008787f','index','items','{"words":"fuller"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c3c-73c2-929a-9e19e9c98c92','index','items','{"words":"fullest"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c3d-773a-b869-3b34c66a183a','index','items','{"words":"delayed"}',0,1767618060000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["4e732ddd976fb896d534e322c2930b2a",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c3e-7483-93ae-bceea1c69cde','greet','greetings','{"name":"Grace"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c3f-7275-b534-eb23c85766a7','index','items','{"words":"pending"}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["3e7f1015aad5ce045b771d14b3d9267d",3,60000000]}',NULL,NULL,NULL,NULL,1,1767614460000000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c43-7ddf-8f57-bdc97630fec5','paid','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c45-70e3-b028-b564073527dd','declined','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c46-7245-a024-5e2509da00f9','declined_unread','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0);
INSERT INTO "rota_jobs" VALUES('01a2c44f-8c79-72f5-b9d3-b5a14fb81875','crash','crashes','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,2,0,0,NULL,NULL,0,'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,2);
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
    result text,
    primary key (job, name, n)
);
INSERT INTO "rota_links" VALUES('01a2c44f-8a67-7f28-9fd9-421211afd07e','charge',0,NULL,0,0,'counted','succeeded',1,NULL,'"charge"
 			        	  			  		  ');
INSERT INTO "rota_links" VALUES('01a2c44f-8a67-7f28-9fd9-421211afd07e','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a69-7af4-b72f-34fb8e02883b','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":2,"task square":0,"field n":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a69-7af4-b72f-34fb8e02883b','squares',1,'01a2c44f-8a91-734b-8f68-6137bc48f10a',0,1,'counted','succeeded',NULL,NULL,'4');
INSERT INTO "rota_links" VALUES('01a2c44f-8a69-7af4-b72f-34fb8e02883b','squares',2,'01a2c44f-8a91-7441-ae16-7fac9b377d46',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c44f-8a6b-7054-aec1-2d50998b973a','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767618000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6b-7054-aec1-2d50998b973a','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"field n":0,"99P3OI9f.0":0}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6b-7054-aec1-2d50998b973a','squares',1,'01a2c44f-8a9e-7a43-9160-47c2aacf8738',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c44f-8a6c-73eb-be4a-8635b2f50eb1','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767614700000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6c-73eb-be4a-8635b2f50eb1','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"field n":0,"4j__WFPn.0":0}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6c-73eb-be4a-8635b2f50eb1','squares',1,'01a2c44f-8aab-7c59-bd2f-f3dd84daec14',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c44f-8a6d-74f3-ab7b-e089b5802b80','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":1,"task square":0,"field n":0,"WwS1I_-H.0":0}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6d-74f3-ab7b-e089b5802b80','squares',1,'01a2c44f-8ab4-7222-b90c-3ff5835e8aa8',0,1,'counted','failed',NULL,'negative',NULL);
INSERT INTO "rota_links" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39','draft',0,NULL,0,0,'counted','succeeded',1,NULL,'"draft"
	 	    	    	   	 	  			');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39','firstexpects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"int","shape":{"kind":"int"}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39','firstsignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960','approvesignal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960','rejectsignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a70-79df-89df-ae316c275243','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]},"text":["same",null],"representation":["json","ConnectionResetError(104, ''reset'')"]}]},"seconds":0.0024496560000670797,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"digest":13551594}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a70-79df-89df-ae316c275243','invoice',0,NULL,0,0,'counted','succeeded',2,NULL,'"invoice"
	 	    	    	   	 	  			');
INSERT INTO "rota_links" VALUES('01a2c44f-8a70-79df-89df-ae316c275243','notifyerror0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"classes":[["builtins","ExceptionGroup"],["builtins","BaseExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]],"text":["same",null],"representation":["json","KeyError(''mail'')"]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]],"text":["same",null],"representation":["json","TimeoutError(''sms'')"]}]]]],"attributes":{"message":["json","both"]},"seconds":0.008851128000060271,"text":["same",null],"representation":["json","ExceptionGroup(''both'', [KeyError(''mail''), TimeoutError(''sms'')])"],"digest":13551594}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a70-79df-89df-ae316c275243','call',0,NULL,0,0,'counted','succeeded',4,NULL,'"call"
				 	 		   		   		 	   ');
INSERT INTO "rota_links" VALUES('01a2c44f-8a70-79df-89df-ae316c275243','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a71-7a92-9908-d5989756778f','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0,"began":{"slow\u001fbegan\u001f0":null}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a71-7a92-9908-d5989756778f','fast',0,NULL,0,0,'counted','succeeded',2,NULL,'"fast"
  					 			  	  		 	   	');
INSERT INTO "rota_links" VALUES('01a2c44f-8a71-7a92-9908-d5989756778f','slow',0,NULL,0,0,'counted','succeeded',3,NULL,'"slow"
			 			   		 	 			  	 		');
INSERT INTO "rota_links" VALUES('01a2c44f-8a71-7a92-9908-d5989756778f','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0','page 1',0,NULL,0,0,'counted','succeeded',2,NULL,'"page 1"
  				  	 	  	 									');
INSERT INTO "rota_links" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0','seen1',0,NULL,0,0,'counted','succeeded',3,NULL,'{"seconds":0.0,"began":{"page 2\u001fbegan\u001f0":"page 1"}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0','page 2',0,NULL,0,0,'counted','succeeded',4,NULL,'"page 2"
	  		  	  	  		 		 	 		 ');
INSERT INTO "rota_links" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0','seen2',0,NULL,0,0,'counted','succeeded',5,NULL,'{"seconds":0.0,"began":{"page 3\u001fbegan\u001f0":"page 2"}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0','page 3',0,NULL,0,0,'counted','succeeded',6,NULL,'"page 3"
  	 		 		 			    	 	 	  ');
INSERT INTO "rota_links" VALUES('01a2c44f-8a72-7a77-b11a-7af2cb56d7f0','cool off',0,NULL,0,0,'counted','succeeded',7,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"inside":{"pick\u001ferror\u001f0":"finished\u001ferror\u001f0"}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076','pick',0,NULL,0,0,'counted','succeeded',2,NULL,'"pick"
	 	  		    	  	 	 	  		 ');
INSERT INTO "rota_links" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076','finished',0,NULL,0,0,'counted','succeeded',3,NULL,'"pick"
		  			 		   						 	 	 ');
INSERT INTO "rota_links" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076','seen1',0,NULL,0,0,'counted','succeeded',4,NULL,'{"inside":{"pack\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076','pack',0,NULL,0,0,'counted','succeeded',5,NULL,'"pack"
	  	  	   		  		 	 	 			');
INSERT INTO "rota_links" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076','seen2',0,NULL,0,0,'counted','succeeded',6,NULL,'{"inside":{"cool off\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a73-7d51-9d84-ee51a0849076','cool off',0,NULL,0,0,'counted','succeeded',7,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a75-725f-b63e-5cc24d2f7ab3','wordsstream0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",115,"tea",1]');
INSERT INTO "rota_links" VALUES('01a2c44f-8a75-725f-b63e-5cc24d2f7ab3','wordsstream0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",229,"is",1]');
INSERT INTO "rota_links" VALUES('01a2c44f-8a75-725f-b63e-5cc24d2f7ab3','begin',0,NULL,0,0,'counted','succeeded',1,NULL,'"tea is"
		   	 	   		  		   		 	');
INSERT INTO "rota_links" VALUES('01a2c44f-8a75-725f-b63e-5cc24d2f7ab3','goexpects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a75-725f-b63e-5cc24d2f7ab3','gosignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6d-74f3-ab7b-e089b5802b80','squareserror0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c44f-8ab4-7222-b90c-3ff5835e8aa8 failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c44f-8ab4-7222-b90c-3ff5835e8aa8 failed: negative"]],"seconds":0.0022946520000459714,"text":["same",null],"representation":["json","GatherFailed(\"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c44f-8ab4-7222-b90c-3ff5835e8aa8 failed: negative\")"],"outcomes":{"1":["failed","negative"]}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6d-74f3-ab7b-e089b5802b80','refund',0,NULL,0,0,'counted','succeeded',3,NULL,'"refund"
  				   		 	 					 	   ');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6d-74f3-ab7b-e089b5802b80','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39','firstsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'1');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960','rejectsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"too dear"');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39','goexpects0',0,NULL,0,0,'counted','succeeded',4,NULL,'{"name":"str","shape":{"kind":"str"}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6e-769a-ae9e-da3078acef39','gosignal0',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767618000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960','rejectseen0',0,NULL,0,0,'counted','succeeded',4,NULL,'{"waits":true}');
INSERT INTO "rota_links" VALUES('01a2c44f-8a6f-7877-a1d6-be619d105960','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8c3f-7275-b534-eb23c85766a7','',1,'01a2c44f-8c3e-7483-93ae-bceea1c69cde',1,0,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c44f-8c43-7ddf-8f57-bdc97630fec5','pay',0,NULL,0,0,'counted','succeeded',1,NULL,'null
  				   	 	 					  	 	 ');
INSERT INTO "rota_links" VALUES('01a2c44f-8c43-7ddf-8f57-bdc97630fec5','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8c45-70e3-b028-b564073527dd','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0015255920000072365,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"digest":5144539}');
INSERT INTO "rota_links" VALUES('01a2c44f-8c45-70e3-b028-b564073527dd','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c44f-8c46-7245-a024-5e2509da00f9','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}');
INSERT INTO "rota_links" VALUES('01a2c44f-8c46-7245-a024-5e2509da00f9','payseen0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"error":{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0030467479999742864,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"digest":5144539}}');
INSERT INTO "rota_links" VALUES('01a2c44f-8c46-7245-a024-5e2509da00f9','cool off',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":1767615000000000}');
CREATE TABLE rota_logs (
    job text not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);
INSERT INTO "rota_logs" VALUES('01a2c44f-8c23-735f-80bf-4046d4cf0a20',1,1,'[[0,0,"","","{\"leader\":\"01a2c44f-8c23-735f-80bf-4046d4cf0a20\",\"claim\":1,\"size\":3,\"items\":[\"01a2c44f-8c1f-7f4c-9c25-781d5f45f813\",\"01a2c44f-8c22-71c6-b2db-ec43e5755584\",\"01a2c44f-8c23-735f-80bf-4046d4cf0a20\"]}"]]');
INSERT INTO "rota_logs" VALUES('01a2c44f-8c1f-7f4c-9c25-781d5f45f813',1,1,'[[0,0,"","","{\"leader\":\"01a2c44f-8c23-735f-80bf-4046d4cf0a20\",\"claim\":1,\"size\":3}"]]');
INSERT INTO "rota_logs" VALUES('01a2c44f-8c22-71c6-b2db-ec43e5755584',1,1,'[[0,0,"","","{\"leader\":\"01a2c44f-8c23-735f-80bf-4046d4cf0a20\",\"claim\":1,\"size\":3,\"items\":[\"01a2c44f-8c1f-7f4c-9c25-781d5f45f813\",\"01a2c44f-8c22-71c6-b2db-ec43e5755584\",\"01a2c44f-8c23-735f-80bf-4046d4cf0a20\"],\"source\":[\"01a2c44f-8c22-71c6-b2db-ec43e5755584\",1]}"]]');
INSERT INTO "rota_logs" VALUES('01a2c44f-8c25-727a-885c-7ed12ab061d3',1,1,'[[1,1798589877299542,"INFO","stdout","hello, Ada"]]');
CREATE TABLE rota_metrics (
    series text not null,
    position integer not null,
    data text not null,
    primary key (series, position)
);
INSERT INTO "rota_metrics" VALUES('version',0,'[1767614400000000,"01a2c44f-8bcc-7b64-a4f1-58f50c96dbe7"]');
INSERT INTO "rota_metrics" VALUES('index',0,'{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"16":1},19993,19993,19993],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"18":1},32769,32769,32769],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"14":1},8850,8850,8850],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"13":1,"14":1},14526,5034,9492],[{"0":2},0,0,0],0,0,0]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"15":1},10340,10340,10340],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"14":1},7114,7114,7114],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"14":1},9414,9414,9414],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"18":1},26900,26900,26900],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"14":1},8909,8909,8909],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"15":1},14671,14671,14671],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"5":1},387,387,387],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"14":1},8618,8618,8618],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"22":1},115852,115852,115852],[{"0":1},0,0,0],0,0,0]]],"writers":{}}');
INSERT INTO "rota_metrics" VALUES('[60]',1767614400000000,'[[0,1,0,13,0,0,0,[{"16":1,"18":2,"14":6,"13":1,"15":2,"5":1,"22":1},278343,387,115852],[{"0":14},0,0,0],0,0,0],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600]',1767614400000000,'[[0,1,0,13,0,0,0,[{"16":1,"18":2,"14":6,"13":1,"15":2,"5":1,"22":1},278343,387,115852],[{"0":14},0,0,0],0,0,0],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"16":1,"18":2,"14":6,"13":1,"15":2,"5":1,"22":1},278343,387,115852],[{"0":14},0,0,0],0,0,0],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"16":1,"18":2,"14":6,"13":1,"15":2,"5":1,"22":1},278343,387,115852],[{"0":14},0,0,0],0,0,0],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"16":1},19993,19993,19993],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"16":1},19993,19993,19993],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},32769,32769,32769],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},32769,32769,32769],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},8850,8850,8850],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},8850,8850,8850],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"13":1,"14":1},14526,5034,9492],[{"0":2},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"13":1,"14":1},14526,5034,9492],[{"0":2},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},10340,10340,10340],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},10340,10340,10340],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},7114,7114,7114],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},7114,7114,7114],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},9414,9414,9414],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},9414,9414,9414],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},26900,26900,26900],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},26900,26900,26900],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},8909,8909,8909],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},8909,8909,8909],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},14671,14671,14671],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},14671,14671,14671],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"5":1},387,387,387],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"5":1},387,387,387],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},8618,8618,8618],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},8618,8618,8618],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"22":1},115852,115852,115852],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"22":1},115852,115852,115852],[{"0":1},0,0,0],0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('pending',272155214811235,'["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"3":1},245,245,245],[{"0":1},0,0,0],0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('pending',50607931776791,'["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"14":1},7544,7544,7544],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"18":1},33411,33411,33411],[{"0":1},0,0,0],0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('pending',24446379769178,'["",1,[[1767614400000000,"items","index",[2,0,1,0,0,0,0,[{"5":3},1419,473,473],[{"0":3},0,0,0],1,3,0]],[1767614400000000,"greetings","greet",[1,0,0,0,0,0,0,[{"5":1},365,365,365],[{"0":1},0,0,0],0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('audit',1767614400000000,'{"at":1767614400000000,"user":"ops","source":"cli","action":"edit","description":"changed 1 job","jobs":1,"ids":["01a2c44f-8c3e-7483-93ae-bceea1c69cde"]}');
INSERT INTO "rota_metrics" VALUES('audit-jobs-30',1767614400000000,'["bceea1c69cde"]');
INSERT INTO "rota_metrics" VALUES('pending',234353605740408,'["",1,[[1767614400000000,"strict","paid",[0,0,0,1,0,0,0,[{"13":1},5501,5501,5501],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"strict","declined",[0,0,0,1,0,0,0,[{"13":1},5156,5156,5156],[{"0":1},0,0,0],0,0,0]],[1767614400000000,"strict","declined_unread",[0,0,0,1,0,0,0,[{"18":1},26889,26889,26889],[{"0":1},0,0,0],0,0,0]]]]');
CREATE TABLE rota_migrations (version integer primary key, name text not null, applied_at bigint not null, needs integer not null default 2);
INSERT INTO "rota_migrations" VALUES(1,'0001_tables',1798589876793881,2);
INSERT INTO "rota_migrations" VALUES(2,'0002_limits',1798589876795516,2);
INSERT INTO "rota_migrations" VALUES(3,'0003_queues',1798589876795671,2);
INSERT INTO "rota_migrations" VALUES(4,'0004_context',1798589876796668,2);
INSERT INTO "rota_migrations" VALUES(5,'0005_trouble',1798589876797081,2);
INSERT INTO "rota_migrations" VALUES(6,'0006_needs',1798589876797590,2);
INSERT INTO "rota_migrations" VALUES(7,'0007_places',1798589876800838,2);
INSERT INTO "rota_migrations" VALUES(9,'0009_worker_limits',1798589876802494,2);
INSERT INTO "rota_migrations" VALUES(10,'0010_schedules',1798589876802687,2);
INSERT INTO "rota_migrations" VALUES(11,'0011_space_for_claims',1798589876802722,2);
INSERT INTO "rota_migrations" VALUES(12,'0012_history',1798589876802838,2);
INSERT INTO "rota_migrations" VALUES(13,'0013_finished_counts',1798589876803660,2);
INSERT INTO "rota_migrations" VALUES(14,'0014_expiry_and_debounce',1798589876807779,2);
INSERT INTO "rota_migrations" VALUES(15,'0015_wakeups',1798589876807844,2);
INSERT INTO "rota_migrations" VALUES(16,'0016_workflows',1798589876812176,2);
INSERT INTO "rota_migrations" VALUES(17,'0017_starts',1798589876814657,2);
INSERT INTO "rota_migrations" VALUES(18,'0018_counter_search_path',1798589876814736,2);
INSERT INTO "rota_migrations" VALUES(19,'0019_watches',1798589876814751,2);
INSERT INTO "rota_migrations" VALUES(20,'0020_enqueue_function',1798589876814762,2);
INSERT INTO "rota_migrations" VALUES(21,'0021_changed_by',1798589876814772,2);
INSERT INTO "rota_migrations" VALUES(22,'0022_stored_schedules',1798589876815869,2);
INSERT INTO "rota_migrations" VALUES(23,'0023_declared_at_most_once',1798589876816584,2);
INSERT INTO "rota_migrations" VALUES(24,'0024_signals',1798589876821695,2);
INSERT INTO "rota_migrations" VALUES(25,'0025_sharing',1798589876827483,2);
INSERT INTO "rota_migrations" VALUES(26,'0026_any_locale',1798589876827603,2);
INSERT INTO "rota_migrations" VALUES(27,'0027_job_logs',1798589876827756,2);
INSERT INTO "rota_migrations" VALUES(28,'0028_fleets',1798589876827790,2);
INSERT INTO "rota_migrations" VALUES(29,'0029_batches',1798589876828643,2);
INSERT INTO "rota_migrations" VALUES(30,'0030_losses',1798589876829435,2);
INSERT INTO "rota_migrations" VALUES(31,'0031_permit_ids',1798589876829502,24);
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
INSERT INTO "rota_stored_schedules" VALUES('digest','default',1767615300000000,'e90095f4b0fb16b9','{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"queue\":\"digests\"}","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null},"catch_up":3600000000,"revision":"e90095f4b0fb16b9"}');
CREATE TABLE rota_tasks (
    name text primary key,
    queue text not null,
    priority integer not null,
    max_attempts integer not null
, expires bigint, at_most_once boolean not null default false);
INSERT INTO "rota_tasks" VALUES('caught','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('concurrent','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('crash','crashes',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('declined','strict',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('declined_unread','strict',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('digest','digests',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('gather','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('gather_failed','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('gather_in_time','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('gather_too_late','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('greet','greetings',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('index','items',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('nested','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('paid','strict',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('race','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('signal','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('sleep','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('square','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('stream','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('threads','default',0,5,NULL,0);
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
, trouble text, limits text, supports integer, records_starts boolean, excluded text);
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
CREATE TRIGGER rota_job_ended after delete on rota_jobs when old.awaited or old.waits is not null begin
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
CREATE INDEX rota_stored_schedules_due on rota_stored_schedules (next_at);
CREATE INDEX rota_history_halted on rota_history (sequence, ticket) where halt and state = 'failed';
CREATE INDEX rota_jobs_ready_fair on rota_jobs (queue, priority, fair, due, id)
where state || '' = 'queued' and worker is null and fair is not null;
CREATE INDEX rota_jobs_held_fair on rota_jobs (held_limit, held_key, queue, priority, fair, due, id)
where state || '' = 'held' and fair is not null;
CREATE INDEX rota_jobs_items on rota_jobs (substr(context, 17, 32), due, id) where substr(context, 3, 11) = 'rota.batch"';
COMMIT;
