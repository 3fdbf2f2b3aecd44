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
INSERT INTO "rota_attempts" VALUES('01a2d246-9140-7537-b441-4f88fa2282c7',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',27318,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9146-7532-bd72-49e18f838302',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',25863,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9150-7616-9783-047adf8c5c52',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',9012,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9152-753e-9c75-531f9ac19212',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',10068,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-915c-7e20-9e26-abf69e4abef8',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',10173,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-916c-7871-9804-782858456edb',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',12236,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9174-75fb-854f-345462b90cd1',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',23444,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9178-763c-b763-634a44c7b27d',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',17421,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9180-776a-af29-7645d0bfa7e1',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',55937,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',55969,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9188-7215-adbd-29ad38c501df',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',47662,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-918f-7ab2-b978-221ccc9defdc',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',29286,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9200-7a76-bcb7-d210c5e21610',1,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'failed',365,'rota.signals.Abandon','negative','Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative',NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-915c-7e20-9e26-abf69e4abef8',2,1,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,'snoozed',28665,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-916c-7871-9804-782858456edb',2,1,'01a2d246-9530-7260-bf53-fa80d69e2ef2',1767614400000000,'snoozed',23022,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9174-75fb-854f-345462b90cd1',2,1,'01a2d246-9530-7260-bf53-fa80d69e2ef2',1767614400000000,'snoozed',32803,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9593-772f-b6e6-4f4195b9165c',1,1,'01a2d246-95a4-733f-9b2a-1a52b782a7df',1767614400000000,'again',372,'OSError','busy','OSError: busy',NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-960f-7e39-bf27-e3ae3978e2c4',1,1,'01a2d246-961c-7651-b5bb-96dec405061b',1767614400000000,'snoozed',27317,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9613-7df2-9da5-e000ee0f82ae',1,1,'01a2d246-961c-7651-b5bb-96dec405061b',1767614400000000,'snoozed',23557,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-9617-7dcc-9076-be0754113ea3',1,1,'01a2d246-961c-7651-b5bb-96dec405061b',1767614400000000,'snoozed',62117,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-96b7-7cfa-9885-d5225a8cb560',1,1,'00000000-0000-0000-0000-000000000001',1767614400001000,'lost',1000,'WorkerLost','worker lost: the lease of crashed 1 (00000000-0000-0000-0000-000000000001) ran out','',NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-96b7-7cfa-9885-d5225a8cb560',2,2,'00000000-0000-0000-0000-000000000002',1767614400002000,'lost',1000,'WorkerLost','worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out','',NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-96c8-70e7-9f3e-1d8e94fd73d4',1,1,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,'snoozed',5799,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b',1,1,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,'snoozed',31969,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-96d4-70de-b009-6f4ff646cfc9',1,1,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,'snoozed',19711,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-96d4-70de-b009-6f4ff646cfc9',2,1,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,'snoozed',16292,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-96e3-7716-9edc-4a2dd39fba25',1,1,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,'failed',358,'rota.signals.Abandon','sold out','Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/theatre.py", line 53, in _ticket
    raise Abandon("sold out")
rota.signals.Abandon: sold out',NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-975e-7d2d-bd33-a724c1291893',1,1,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,'again',317,'ValueError','a guest is rude','Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude','call_failed');
INSERT INTO "rota_attempts" VALUES('01a2d246-9758-77e9-883e-24644e3ddffd',1,1,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,'again',317,'ValueError','a guest is rude','Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude','call_failed');
INSERT INTO "rota_attempts" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a',1,1,'01a2d246-98e8-724d-be64-d12b7cc3e4de',1767614400000000,'snoozed',34242,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e',1,1,'01a2d246-98e8-724d-be64-d12b7cc3e4de',1767614400000000,'snoozed',31937,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2d246-98dc-71d1-9f44-ae87a70b4828',1,1,'01a2d246-98e8-724d-be64-d12b7cc3e4de',1767614400000000,'snoozed',16054,'ConnectionError','ring','Traceback (most recent call last):
  File "/tmp/tmp2_d97osq/tests/released/market.py", line 35, in ring
    raise ConnectionError(self.do("ring"))
ConnectionError: ring',NULL);
CREATE TABLE rota_finished_counts (
    queue text not null,
    task text not null,
    state text not null,
    jobs integer not null,
    oldest integer not null,
    primary key (queue, task, state)
) without rowid;
INSERT INTO "rota_finished_counts" VALUES('default','square','failed',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('desk','reserve','cancelled',1,1767614700000000);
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
INSERT INTO "rota_history" VALUES('01a2d246-9200-7a76-bcb7-d210c5e21610','square','default','failed',0,1767614400000000,1767614400000000,1,0,5,'{"n":-1}',NULL,0,'01a2d246-9198-7dda-ab77-f3ba5c7fdfda',1767614400000000,1767614400000000,365,NULL,'negative',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-91c1-7ea2-9b0d-df0b1b749463','square','parts','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":2}',NULL,0,'01a2d246-94fc-74d0-9e08-b47b2fdca837',1767614400000000,1767614400000000,138,'4',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-959b-7777-9e70-22311dbde877','index','items','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"words":"read"}',NULL,0,'01a2d246-95a4-733f-9b2a-1a52b782a7df',1767614400000000,1767614400000000,372,'"READ"',NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-958a-73aa-b95e-47983290a47b','index','items','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"words":"rated"}',NULL,0,'01a2d246-95a4-733f-9b2a-1a52b782a7df',1767614400000000,1767614400000000,372,'"RATED"',NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-95a0-7201-9a18-0868d86999c8','greet','greetings','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"name":"Ada"}',NULL,0,'01a2d246-95a4-733f-9b2a-1a52b782a7df',1767614400000000,1767614400000000,273,'"Ada"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-96d7-7a60-9a8e-c11989f1639d','receipt','stage','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{}',NULL,0,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,1767614400000000,89,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-96da-7b98-b1b5-e1908b4c4970','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":0}',NULL,0,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,1767614400000000,98,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-96e3-7716-9edc-4a2dd39fba25','ticket','tickets','failed',0,1767614400000000,1767614400000000,1,0,5,'{"number":-1}',NULL,0,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,1767614400000000,358,NULL,'sold out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-96e8-73ad-b8c6-8f30143cbebf','ticket','tickets','cancelled',0,1767614400000000,1767614400000000,0,0,5,'{"number":1}',NULL,0,NULL,NULL,1767614400000000,NULL,NULL,'dependency 01a2d246-96e3-7716-9edc-4a2dd39fba25 failed: sold out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,'01a2d246-96e3-7716-9edc-4a2dd39fba25');
INSERT INTO "rota_history" VALUES('01a2d246-96f3-7851-b918-bdcf00271044','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":3}','daily',0,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,1767614400000000,93,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-9746-7a95-94f6-10e97b3bfd68','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":4}',NULL,0,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,1767614400000000,84,NULL,NULL,NULL,'{"rota.user":"ada"}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-976c-72d6-8a92-c697ac16351c','sell','sales','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"agent":"acme"}',NULL,0,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,1767614400000000,78,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-9773-7756-b4c3-e735b7acc998','sell','sales','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"agent":"other"}',NULL,0,'01a2d246-9798-7189-aec1-9ef0ea0b26f0',1767614400000000,1767614400000000,82,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2d246-99b8-7870-b030-970c159bcb2f','reserve','desk','cancelled',0,1767614700000000,1767614400000000,0,0,5,'{"title":"Ulysses"}',NULL,0,NULL,NULL,1767614400000000,NULL,NULL,'cancelled',NULL,'{"rota.user":"ada"}',NULL,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO "rota_jobs" VALUES('01a2d246-9140-7537-b441-4f88fa2282c7','sleep','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9146-7532-bd72-49e18f838302','gather','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9150-7616-9783-047adf8c5c52','gather_in_time','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9152-753e-9c75-531f9ac19212','gather_too_late','default','{}',0,1767614700000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-915c-7e20-9e26-abf69e4abef8','gather_failed','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-916c-7871-9804-782858456edb','signal','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9174-75fb-854f-345462b90cd1','race','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9178-763c-b763-634a44c7b27d','caught','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9180-776a-af29-7645d0bfa7e1','concurrent','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4','threads','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9188-7215-adbd-29ad38c501df','nested','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-918f-7ab2-b978-221ccc9defdc','stream','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,1,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-91c1-7f44-a567-647b752e0b90','square','parts','{"n":3}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-91e0-7f7d-a2e9-9c5deb2c0eb6','square','later','{"n":4}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-91ef-7e92-ad61-d0353ab4cd0e','square','unserved','{"n":5}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9593-772f-b6e6-4f4195b9165c','index','items','{"words":"retried"}',0,1767614430000000,'scheduled',5,NULL,0,1767614400000000,1,0,0,NULL,NULL,0,'busy',NULL,NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-95df-7b0e-a8c2-dcec4a983c6c','index','items','{"words":"waits"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-95e3-7759-bb01-67bd1ba3deaa','index','items','{"words":"waits too"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-95e7-779b-9525-350437b81e7b','index','items','{"words":"full"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-95ef-77c2-9b8b-1cc25f59d7cd','index','items','{"words":"fuller"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-95f3-775c-abd8-d04e58dcdb22','index','items','{"words":"fullest"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-95f7-786d-89b8-6d7d76d62575','index','items','{"words":"delayed"}',0,1767618060000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["4e732ddd976fb896d534e322c2930b2a",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-95fb-7706-8b3a-956a19b9125e','greet','greetings','{"name":"Grace"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-95ff-79f3-89e7-f5a44af753e8','index','items','{"words":"pending"}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["3e7f1015aad5ce045b771d14b3d9267d",3,60000000]}',NULL,NULL,NULL,NULL,1,1767614460000000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-960f-7e39-bf27-e3ae3978e2c4','paid','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9613-7df2-9da5-e000ee0f82ae','declined','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9617-7dcc-9076-be0754113ea3','declined_unread','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-96b7-7cfa-9885-d5225a8cb560','crash','crashes','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,2,0,0,NULL,NULL,0,'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,2,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-96c8-70e7-9f3e-1d8e94fd73d4','tour','stage','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,2,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','chat','stage','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-96d4-70de-b009-6f4ff646cfc9','season','stage','{"number":2}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9758-77e9-883e-24644e3ddffd','seat','seats','{"guests":"rude"}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,'a guest is rude',NULL,NULL,NULL,'{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,1);
INSERT INTO "rota_jobs" VALUES('01a2d246-975e-7d2d-bd33-a724c1291893','seat','seats','{"guests":"polite"}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,'a guest is rude',NULL,NULL,NULL,'{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,1);
INSERT INTO "rota_jobs" VALUES('01a2d246-976f-7716-b655-ece2022590db','sell','sales','{"agent":"acme"}',0,1767614400000000,'held',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,'sales','"acme"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9777-7783-8d00-5fe991cc04cc','sell','sales','{"agent":"other"}',0,1767614400000000,'held',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,'sales','"other"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','cart','stalls','{"label":"tea"}',0,1767614400000000,'queued',5,'ada',0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','auction','stalls','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,1,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-98dc-71d1-9f44-ae87a70b4828','deliver','stalls','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,'ring',NULL,NULL,NULL,'{"rota.metadata":{"customer":"acme"}}',NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-999c-71de-90ca-1c7a912491db','catalogue','desk','{"title":"Emma"}',0,1767615000000000,'scheduled',5,'all',1,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,1767615300000000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-99a0-7170-ae48-32ca958e8c5f','lend','desk','{"title":"Emma"}',0,1767614400000000,'queued',5,'loan:Emma',0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-99ff-7be3-a4e0-e2aee2d77e44','reserve','desk','{"title":"Walden"}',0,1767614700000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.user":"ada"}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2d246-9a23-7cb6-9cc6-e3c8122f45b0','reserve','desk','{"title":"Ivanhoe"}',0,1767614700000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.user":"bob"}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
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
INSERT INTO "rota_keys" VALUES('','c8fcb89bfb67444afd4df529c2b46282','01a2d246-9746-7a95-94f6-10e97b3bfd68',1767614400000000,1767700800000000,'2699fe8a6c91e605111a15ced0fa3c5c','["01a2d246-9746-7a95-94f6-10e97b3bfd68"]');
INSERT INTO "rota_keys" VALUES('','message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5','01a2d246-9967-79e6-9d0a-2d034986129e',1767614400000000,1768219200000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('','message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710','01a2d246-9973-78f3-9749-0cc71bb1eda8',1767614400000000,1768219200000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('','message 666a09be8ffc00a4ca873fe9365d0c16b0b248f0c24089118b5ae51d4327aed5','01a2d246-98c8-7738-bd05-b7b6a4e7aa6a',1767614400000000,1768219200000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('','message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660','01a2d246-997b-7928-9ac6-9640ab14da8b',1767614400000000,1768219200000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('lend','loan:Emma','01a2d246-99a0-7170-ae48-32ca958e8c5f',1767614400000000,1767700800000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('ticket','daily','01a2d246-96f3-7851-b918-bdcf00271044',1767614400000000,1767700800000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('ticket','forever','01a2d246-96ef-77e6-80a6-ef618f96cf8a',1767614400000000,NULL,NULL,NULL);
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
INSERT INTO "rota_links" VALUES('01a2d246-9140-7537-b441-4f88fa2282c7','charge',0,NULL,0,0,'counted','succeeded',1,NULL,'"charge"  				 		  	 		 		 		 	  						 		  	   				 	 	 	 			 	 				     	 	  		    			  		 		 	  	  				 	 	   	 					  	  						    	',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9140-7537-b441-4f88fa2282c7','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9146-7532-bd72-49e18f838302','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":2,"task square":0,"field n":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9146-7532-bd72-49e18f838302','squares',1,'01a2d246-91c1-7ea2-9b0d-df0b1b749463',0,1,'counted','succeeded',NULL,NULL,'4',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9146-7532-bd72-49e18f838302','squares',2,'01a2d246-91c1-7f44-a567-647b752e0b90',0,1,'open',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9150-7616-9783-047adf8c5c52','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767618000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9150-7616-9783-047adf8c5c52','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"field n":0,"99P3OI9f.0":0}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9150-7616-9783-047adf8c5c52','squares',1,'01a2d246-91e0-7f7d-a2e9-9c5deb2c0eb6',0,1,'open',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9152-753e-9c75-531f9ac19212','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767614700000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9152-753e-9c75-531f9ac19212','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"field n":0,"4j__WFPn.0":0}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9152-753e-9c75-531f9ac19212','squares',1,'01a2d246-91ef-7e92-ad61-d0353ab4cd0e',0,1,'open',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-915c-7e20-9e26-abf69e4abef8','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":1,"task square":0,"field n":0,"WwS1I_-H.0":0}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-915c-7e20-9e26-abf69e4abef8','squares',1,'01a2d246-9200-7a76-bcb7-d210c5e21610',0,1,'counted','failed',NULL,'negative',NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-916c-7871-9804-782858456edb','draft',0,NULL,0,0,'counted','succeeded',1,NULL,'"draft"	 	 	 		 			 				 	  		   	 				 		 	 			 	  			   		 	  	  				   		   			      				 			 				  	 	  		  		    		  	  		  	  	  ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-916c-7871-9804-782858456edb','firstexpects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"int","shape":{"kind":"int"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-916c-7871-9804-782858456edb','firstsignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9174-75fb-854f-345462b90cd1','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9174-75fb-854f-345462b90cd1','approvesignal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9174-75fb-854f-345462b90cd1','rejectsignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9178-763c-b763-634a44c7b27d','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]},"text":["same",null],"representation":["json","ConnectionResetError(104, ''reset'')"]}]},"seconds":0.0015090819999841187,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"cae66941d9efbd404e4d88758ea67670"}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9178-763c-b763-634a44c7b27d','invoice',0,NULL,0,0,'counted','succeeded',2,NULL,'"invoice" 						 			      		  		 		 	 	 		 	 	   	 	   	 				 									 			  				  			 	 	 	   				 							 					   		        				      	',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9178-763c-b763-634a44c7b27d','notifyerror0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"classes":[["builtins","ExceptionGroup"],["builtins","BaseExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]],"text":["same",null],"representation":["json","KeyError(''mail'')"]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]],"text":["same",null],"representation":["json","TimeoutError(''sms'')"]}]]]],"attributes":{"message":["json","both"]},"seconds":0.010060756999905607,"text":["same",null],"representation":["json","ExceptionGroup(''both'', [KeyError(''mail''), TimeoutError(''sms'')])"],"arguments":"cae66941d9efbd404e4d88758ea67670"}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9178-763c-b763-634a44c7b27d','call',0,NULL,0,0,'counted','succeeded',4,NULL,'"call"  		 		 			 	  		 		 				  		      	 						 								 		    		   	  	       	   	 					     			      	    	  					  				   		  		',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9178-763c-b763-634a44c7b27d','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9180-776a-af29-7645d0bfa7e1','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0,"began":{"slow\u001fbegan\u001f0":null}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9180-776a-af29-7645d0bfa7e1','fast',0,NULL,0,0,'counted','succeeded',2,NULL,'"fast" 		 							 		   	 	 	     	  			 	  	  		    		   	     		  		  	 			   					  		  		   	 	 		  		 	       				  	  		  	 		 	 ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9180-776a-af29-7645d0bfa7e1','slow',0,NULL,0,0,'counted','succeeded',3,NULL,'"slow"     			 	 		   			 	 	 		 	 		  				     					 			 		   		   		   				 		   	    	 				 		 	   	 	  		  		 	  	 			  			   	 		',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9180-776a-af29-7645d0bfa7e1','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4','page 1',0,NULL,0,0,'counted','succeeded',2,NULL,'"page 1"  		 	  			    	   		  		  		 	  	 	  	 			  		  	 	 	  		 					 	   		  	 	  	  					 	 		 	 		        		  	 			  		 	 	  	  		',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4','seen1',0,NULL,0,0,'counted','succeeded',3,NULL,'{"seconds":0.0,"began":{"page 2\u001fbegan\u001f0":"page 1"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4','page 2',0,NULL,0,0,'counted','succeeded',4,NULL,'"page 2"	 			 	 		   		  		 			 		   	  		 			   	   	 		 		 		  		       	  	 	 	 	  	 						 			 			  		 			  	  	      	  				  		 	 ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4','seen2',0,NULL,0,0,'counted','succeeded',5,NULL,'{"seconds":0.0,"began":{"page 3\u001fbegan\u001f0":"page 2"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4','page 3',0,NULL,0,0,'counted','succeeded',6,NULL,'"page 3"	  	 			    	 	 		 	 	  	     		   	   		 	 			   	 		  	 			  		     		  	      		 	    		 			  	   								 	 	 	 	    						 ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9183-7e98-87ec-ef36535516c4','cool off',0,NULL,0,0,'counted','succeeded',7,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9188-7215-adbd-29ad38c501df','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"inside":{"pick\u001ferror\u001f0":"finished\u001ferror\u001f0"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9188-7215-adbd-29ad38c501df','pick',0,NULL,0,0,'counted','succeeded',2,NULL,'"pick"   		 		 	 	 	 	   	 			    		 	   	  			 	   	  			   	 	 		 	  	 		   		  	   		 	 		  	 			      		 			  	 					     		   	  ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9188-7215-adbd-29ad38c501df','finished',0,NULL,0,0,'counted','succeeded',3,NULL,'"pick"		  	 	 			  		  		 	  	 	     			 		  				 					 				 	 	       	  			  	  		 		   	    			 	 		   			 	 	  		  			 		  			    ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9188-7215-adbd-29ad38c501df','seen1',0,NULL,0,0,'counted','succeeded',4,NULL,'{"inside":{"pack\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9188-7215-adbd-29ad38c501df','pack',0,NULL,0,0,'counted','succeeded',5,NULL,'"pack" 			 			 		  	 	   	 			    						 		  		 					     		  	   						 	   		   	 	 	   			  	     		    						  					    	 			 			 ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9188-7215-adbd-29ad38c501df','seen2',0,NULL,0,0,'counted','succeeded',6,NULL,'{"inside":{"cool off\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9188-7215-adbd-29ad38c501df','cool off',0,NULL,0,0,'counted','succeeded',7,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-918f-7ab2-b978-221ccc9defdc','wordsstream0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",115,"tea",1]',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-918f-7ab2-b978-221ccc9defdc','wordsstream0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",229,"is",1]',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-918f-7ab2-b978-221ccc9defdc','begin',0,NULL,0,0,'counted','succeeded',1,NULL,'"tea is"				 	    					   		   	  			  		  		 	    	   	  	    	  	     		       		  	  	 		 		   	 					  			 	 						 	 	  	     	 			',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-918f-7ab2-b978-221ccc9defdc','goexpects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-918f-7ab2-b978-221ccc9defdc','gosignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-915c-7e20-9e26-abf69e4abef8','squareserror0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2d246-9200-7a76-bcb7-d210c5e21610 failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2d246-9200-7a76-bcb7-d210c5e21610 failed: negative"]],"seconds":0.0103217369999129,"text":["same",null],"representation":["json","GatherFailed(\"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2d246-9200-7a76-bcb7-d210c5e21610 failed: negative\")"],"outcomes":{"1":["failed","negative"]}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-915c-7e20-9e26-abf69e4abef8','refund',0,NULL,0,0,'counted','succeeded',3,NULL,'"refund" 	  		  		   	  	 	  	 	 				 		  	  	 			       					 	  	 			  			 	      	  	 	  		 	 	 	 		 	 	 		  				  			      					 	  ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-915c-7e20-9e26-abf69e4abef8','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-916c-7871-9804-782858456edb','firstsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'1',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2d246-9174-75fb-854f-345462b90cd1','rejectsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"too dear"',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2d246-916c-7871-9804-782858456edb','goexpects0',0,NULL,0,0,'counted','succeeded',4,NULL,'{"name":"str","shape":{"kind":"str"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-916c-7871-9804-782858456edb','gosignal0',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767618000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9174-75fb-854f-345462b90cd1','rejectseen0',0,NULL,0,0,'counted','succeeded',4,NULL,'{"waits":true}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9174-75fb-854f-345462b90cd1','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9174-75fb-854f-345462b90cd1','seenapprovesignal00',0,NULL,0,0,'counted','succeeded',6,NULL,'{}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-95ff-79f3-89e7-f5a44af753e8','',1,'01a2d246-95fb-7706-8b3a-956a19b9125e',1,0,'open',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-960f-7e39-bf27-e3ae3978e2c4','pay',0,NULL,0,0,'counted','succeeded',1,NULL,'null	 	 	    		 			  	  			    			 				    				  		  			 		   	 	 		 		 	   	   	      									  			 	 			 			 	 		      					 	   ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-960f-7e39-bf27-e3ae3978e2c4','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9613-7df2-9da5-e000ee0f82ae','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.009943770000063523,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9613-7df2-9da5-e000ee0f82ae','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9617-7dcc-9076-be0754113ea3','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9617-7dcc-9076-be0754113ea3','payseen0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"error":{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.01775950900002954,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-9617-7dcc-9076-be0754113ea3','cool off',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96e8-73ad-b8c6-8f30143cbebf','',1,'01a2d246-96e3-7716-9edc-4a2dd39fba25',1,0,'counted','failed',NULL,'sold out',NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','postedline',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','line #1signal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"read"',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','postedlineevent-1',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,1767614400000000);
INSERT INTO "rota_links" VALUES('01a2d246-96c8-70e7-9f3e-1d8e94fd73d4','travel',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','line #1signal0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":253370764800000000,"message":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','line #2expects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','line #2signal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000,"message":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96d4-70de-b009-6f4ff646cfc9','play',0,NULL,0,0,'counted','succeeded',1,NULL,'"play 2"  	       			 		  				   	 				      	  	   	  		     		    		   	   	 		 		    	 	  	 		 		 	 			 	  			    	 		     	 		 	  	 ',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96d4-70de-b009-6f4ff646cfc9','break',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','lineinbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"unread"',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2d246-96d0-7019-b1bf-d0c17cc74d4b','postedlineevent-2',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,1767614400000001);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','posteditem',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','item #1signal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"tea"',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','posteditemtea',1,NULL,0,0,'counted','succeeded',NULL,NULL,'["message 666a09be8ffc00a4ca873fe9365d0c16b0b248f0c24089118b5ae51d4327aed5","01a2d246-98c8-7738-bd05-b7b6a4e7aa6a"]',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','opensignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'null',1767614400000000);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','item #1signal0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":253370764800000000,"message":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','item #2expects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','item #2signal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000,"message":1}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','any(cancel, open) #1signal0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"any":["cancel","open"],"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','any(cancel, open) #1signal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"open"',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','any(ask, bid, close) #1signal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"any":["ask","bid","close"],"until":253370764800000000}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98dc-71d1-9f44-ae87a70b4828','ringattempt0rejected0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"number":1,"max_attempts":2,"summary":"ConnectionError: ring","until":1767615000000000,"failure":{"type":"ConnectionError","message":"ring","trace":""}}',NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','iteminbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"milk"',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','posteditemmilk',1,NULL,0,0,'counted','succeeded',NULL,NULL,'["message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5","01a2d246-9967-79e6-9d0a-2d034986129e"]',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','itemenvelope0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'{"job":{"id":"01a2d246-9967-79e6-9d0a-2d034986129e","task":"cart","queue":"stalls","args":"{\"label\":\"milk\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"milk\"","posted":"\u001fposted\u001fitem\u001emilk","id_key":"message 1bdd25868a5606183269db4730e9f52025485434048c70de470f8bb9227c28a5"}',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','iteminbox0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'"jam"',1767614400000002);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','posteditemjam',1,NULL,0,0,'counted','succeeded',NULL,NULL,'["message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710","01a2d246-9973-78f3-9749-0cc71bb1eda8"]',1767614400000002);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','itemenvelope0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'{"job":{"id":"01a2d246-9973-78f3-9749-0cc71bb1eda8","task":"cart","queue":"stalls","args":"{\"label\":\"jam\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"jam\"","posted":"\u001fposted\u001fitem\u001ejam","id_key":"message 3c03b5e62d6a299620aab85440e5b022773da3da9e3dac069bc01bb6224c0710"}',1767614400000002);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','iteminbox0',3,NULL,0,0,'counted','succeeded',NULL,NULL,'"bread"',1767614400000003);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','posteditembread',1,NULL,0,0,'counted','succeeded',NULL,NULL,'["message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660","01a2d246-997b-7928-9ac6-9640ab14da8b"]',1767614400000003);
INSERT INTO "rota_links" VALUES('01a2d246-98c8-7738-bd05-b7b6a4e7aa6a','itemenvelope0',3,NULL,0,0,'counted','succeeded',NULL,NULL,'{"job":{"id":"01a2d246-997b-7928-9ac6-9640ab14da8b","task":"cart","queue":"stalls","args":"{\"label\":\"bread\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"ada","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"inbox":"item\u001finbox\u001f0","value":"\"bread\"","posted":"\u001fposted\u001fitem\u001ebread","id_key":"message 964ed59bd8ccca853b84076f1dfdcc58ec594fe113252519cc2313cb53ce3660"}',1767614400000003);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','postedbid',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','bidinbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'1',1767614400000001);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','closesignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'null',1767614400000002);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','postedask',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2d246-98d3-7260-84d9-01cafadc8d6e','askinbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'2',1767614400000003);
CREATE TABLE rota_logs (
    job text not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);
INSERT INTO "rota_logs" VALUES('01a2d246-959b-7777-9e70-22311dbde877',1,1,'[[0,0,"","","{\"leader\":\"01a2d246-959b-7777-9e70-22311dbde877\",\"claim\":1,\"size\":3,\"items\":[\"01a2d246-958a-73aa-b95e-47983290a47b\",\"01a2d246-9593-772f-b6e6-4f4195b9165c\",\"01a2d246-959b-7777-9e70-22311dbde877\"]}"]]');
INSERT INTO "rota_logs" VALUES('01a2d246-958a-73aa-b95e-47983290a47b',1,1,'[[0,0,"","","{\"leader\":\"01a2d246-959b-7777-9e70-22311dbde877\",\"claim\":1,\"size\":3}"]]');
INSERT INTO "rota_logs" VALUES('01a2d246-9593-772f-b6e6-4f4195b9165c',1,1,'[[0,0,"","","{\"leader\":\"01a2d246-959b-7777-9e70-22311dbde877\",\"claim\":1,\"size\":3,\"items\":[\"01a2d246-958a-73aa-b95e-47983290a47b\",\"01a2d246-9593-772f-b6e6-4f4195b9165c\",\"01a2d246-959b-7777-9e70-22311dbde877\"],\"source\":[\"01a2d246-9593-772f-b6e6-4f4195b9165c\",1]}"]]');
INSERT INTO "rota_logs" VALUES('01a2d246-95a0-7201-9a18-0868d86999c8',1,1,'[[1,1798824170949063,"INFO","stdout","hello, Ada"]]');
INSERT INTO "rota_logs" VALUES('01a2d246-975e-7d2d-bd33-a724c1291893',1,1,'[[0,0,"","","{\"leader\":\"01a2d246-975e-7d2d-bd33-a724c1291893\",\"claim\":1,\"size\":2,\"items\":[\"01a2d246-9758-77e9-883e-24644e3ddffd\",\"01a2d246-975e-7d2d-bd33-a724c1291893\"],\"source\":[\"01a2d246-975e-7d2d-bd33-a724c1291893\",1]}"]]');
INSERT INTO "rota_logs" VALUES('01a2d246-9758-77e9-883e-24644e3ddffd',1,1,'[[0,0,"","","{\"leader\":\"01a2d246-975e-7d2d-bd33-a724c1291893\",\"claim\":1,\"size\":2,\"items\":[\"01a2d246-9758-77e9-883e-24644e3ddffd\",\"01a2d246-975e-7d2d-bd33-a724c1291893\"],\"source\":[\"01a2d246-975e-7d2d-bd33-a724c1291893\",1]}"]]');
CREATE TABLE rota_metrics (
    series text not null,
    position integer not null,
    data text not null,
    primary key (series, position)
);
INSERT INTO "rota_metrics" VALUES('version',0,'[1767614400000000,"01a2d246-94e4-7aee-81e0-30eff7a83e32"]');
INSERT INTO "rota_metrics" VALUES('index',0,'{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"16":1},17421,17421,17421],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"20":1},55937,55937,55937],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"18":1},25863,25863,25863],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"15":1,"18":1},38838,10173,28665],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"14":1},9012,9012,9012],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"15":1},10068,10068,10068],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"19":1},47662,47662,47662],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"17":1},23444,23444,23444],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"15":1},12236,12236,12236],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"18":1},27318,27318,27318],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"5":1},365,365,365],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"18":1},29286,29286,29286],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"20":1},55969,55969,55969],[{"0":1},0,0,0],0,0,0,0]]],"writers":{}}');
INSERT INTO "rota_metrics" VALUES('[60]',1767614400000000,'[[0,1,0,13,0,0,0,[{"16":1,"20":2,"18":4,"15":3,"14":1,"19":1,"17":1,"5":1},353419,365,55969],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600]',1767614400000000,'[[0,1,0,13,0,0,0,[{"16":1,"20":2,"18":4,"15":3,"14":1,"19":1,"17":1,"5":1},353419,365,55969],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"16":1,"20":2,"18":4,"15":3,"14":1,"19":1,"17":1,"5":1},353419,365,55969],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"16":1,"20":2,"18":4,"15":3,"14":1,"19":1,"17":1,"5":1},353419,365,55969],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"16":1},17421,17421,17421],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"16":1},17421,17421,17421],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"20":1},55937,55937,55937],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"20":1},55937,55937,55937],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},25863,25863,25863],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},25863,25863,25863],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"15":1,"18":1},38838,10173,28665],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"15":1,"18":1},38838,10173,28665],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},9012,9012,9012],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},9012,9012,9012],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},10068,10068,10068],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},10068,10068,10068],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"19":1},47662,47662,47662],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"19":1},47662,47662,47662],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"17":1},23444,23444,23444],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"17":1},23444,23444,23444],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},12236,12236,12236],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"15":1},12236,12236,12236],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},27318,27318,27318],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},27318,27318,27318],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"5":1},365,365,365],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"5":1},365,365,365],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},29286,29286,29286],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"18":1},29286,29286,29286],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"20":1},55969,55969,55969],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"20":1},55969,55969,55969],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('streaks-version',0,'01a2d246-9951-786e-beed-c93e0b782f1f');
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
INSERT INTO "rota_metrics" VALUES('streaks',160560715219841,'{"task":"square","queue":"default","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999,"failures":[{"id":"01a2d246-9200-7a76-bcb7-d210c5e21610","at":1767614400000000,"error_type":"rota.signals.Abandon","schedule":null}]}');
INSERT INTO "rota_metrics" VALUES('pending',118332371469571,'["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"1":1},138,138,138],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO "rota_metrics" VALUES('pending',134959968818803,'["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"17":1},23022,23022,23022],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"18":1},32803,32803,32803],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('pending',157875379059597,'["",1,[[1767614400000000,"items","index",[2,0,1,0,0,0,0,[{"5":3},1116,372,372],[{"0":3},0,0,0],1,3,0,1767614400999999]],[1767614400000000,"greetings","greet",[1,0,0,0,0,0,0,[{"4":1},273,273,273],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO "rota_metrics" VALUES('streaks',254398765078658,'{"task":"index","queue":"items","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO "rota_metrics" VALUES('streaks',94076352004193,'{"task":"greet","queue":"greetings","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO "rota_metrics" VALUES('audit',1767614400000000,'{"at":1767614400000000,"user":"ops","source":"cli","action":"edit","description":"changed 1 job","jobs":1,"ids":["01a2d246-95fb-7706-8b3a-956a19b9125e"]}');
INSERT INTO "rota_metrics" VALUES('audit-jobs-30',1767614400000000,'["956a19b9125e"]');
INSERT INTO "rota_metrics" VALUES('pending',260159565166020,'["",1,[[1767614400000000,"strict","paid",[0,0,0,1,0,0,0,[{"18":1},27317,27317,27317],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined",[0,0,0,1,0,0,0,[{"17":1},23557,23557,23557],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined_unread",[0,0,0,1,0,0,0,[{"20":1},62117,62117,62117],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('streaks',155470001519568,'{"task":"paid","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',213128666699181,'{"task":"declined","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',32566040325504,'{"task":"declined_unread","queue":"strict","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('pending',101822131679122,'["",1,[[1767614400000000,"stage","tour",[0,0,0,1,0,0,0,[{"13":1},5799,5799,5799],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","chat",[0,0,0,1,0,0,0,[{"18":1},31969,31969,31969],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","season",[0,0,0,2,0,0,0,[{"16":2},36003,16292,19711],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"stage","receipt",[1,0,0,0,0,0,0,[{"0":1},89,89,89],[{"0":1},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"tickets","ticket",[4,1,0,0,0,0,0,[{"0":4,"5":1},713,80,358],[{"0":5},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"seats","seat",[0,0,2,0,0,0,0,[{"4":2},634,317,317],[{"0":2},0,0,0],1,2,0,0]],[1767614400000000,"sales","sell",[2,0,0,0,0,0,0,[{"0":2},160,78,82],[{"0":2},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO "rota_metrics" VALUES('streaks',32498833646204,'{"task":"tour","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',116601040869427,'{"task":"chat","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',129563654122822,'{"task":"season","queue":"stage","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',123591017512291,'{"task":"receipt","queue":"stage","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO "rota_metrics" VALUES('streaks',280772201784092,'{"task":"ticket","queue":"tickets","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999,"failures":[{"id":"01a2d246-96e3-7716-9edc-4a2dd39fba25","at":1767614400000000,"error_type":"rota.signals.Abandon","schedule":null}]}');
INSERT INTO "rota_metrics" VALUES('streaks',184609776112529,'{"task":"seat","queue":"seats","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',91017646361798,'{"task":"sell","queue":"sales","since":1767614400000000,"at":1767614400000000,"last_success":1767614400999999}');
INSERT INTO "rota_metrics" VALUES('pending',40914001729083,'["",1,[[1767614400000000,"stalls","cart",[0,0,0,1,0,0,0,[{"18":1},34242,34242,34242],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stalls","auction",[0,0,0,1,0,0,0,[{"18":1},31937,31937,31937],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stalls","deliver",[0,0,1,0,0,0,0,[{"16":1},16054,16054,16054],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('streaks',262078370234392,'{"task":"cart","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',206644429313094,'{"task":"auction","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
INSERT INTO "rota_metrics" VALUES('streaks',162305125990827,'{"task":"deliver","queue":"stalls","since":1767614400000000,"at":1767614400000000}');
CREATE TABLE rota_migrations (version integer primary key, name text not null, applied_at bigint not null, needs integer not null default 2);
INSERT INTO "rota_migrations" VALUES(1,'0001_tables',1798824169501336,2);
INSERT INTO "rota_migrations" VALUES(2,'0002_limits',1798824169511976,2);
INSERT INTO "rota_migrations" VALUES(3,'0003_queues',1798824169512266,2);
INSERT INTO "rota_migrations" VALUES(4,'0004_context',1798824169513685,2);
INSERT INTO "rota_migrations" VALUES(5,'0005_trouble',1798824169514119,2);
INSERT INTO "rota_migrations" VALUES(6,'0006_needs',1798824169514711,2);
INSERT INTO "rota_migrations" VALUES(7,'0007_places',1798824169534583,2);
INSERT INTO "rota_migrations" VALUES(9,'0009_worker_limits',1798824169540577,2);
INSERT INTO "rota_migrations" VALUES(10,'0010_schedules',1798824169540992,2);
INSERT INTO "rota_migrations" VALUES(11,'0011_space_for_claims',1798824169541070,2);
INSERT INTO "rota_migrations" VALUES(12,'0012_history',1798824169541272,2);
INSERT INTO "rota_migrations" VALUES(13,'0013_finished_counts',1798824169542351,2);
INSERT INTO "rota_migrations" VALUES(14,'0014_expiry_and_debounce',1798824169566686,2);
INSERT INTO "rota_migrations" VALUES(15,'0015_wakeups',1798824169566812,2);
INSERT INTO "rota_migrations" VALUES(16,'0016_workflows',1798824169595468,2);
INSERT INTO "rota_migrations" VALUES(17,'0017_starts',1798824169601503,2);
INSERT INTO "rota_migrations" VALUES(18,'0018_counter_search_path',1798824169601591,2);
INSERT INTO "rota_migrations" VALUES(19,'0019_watches',1798824169601642,2);
INSERT INTO "rota_migrations" VALUES(20,'0020_enqueue_function',1798824169601678,2);
INSERT INTO "rota_migrations" VALUES(21,'0021_changed_by',1798824169601701,2);
INSERT INTO "rota_migrations" VALUES(22,'0022_stored_schedules',1798824169613266,2);
INSERT INTO "rota_migrations" VALUES(23,'0023_declared_at_most_once',1798824169614286,2);
INSERT INTO "rota_migrations" VALUES(24,'0024_signals',1798824169639846,2);
INSERT INTO "rota_migrations" VALUES(25,'0025_sharing',1798824169655843,2);
INSERT INTO "rota_migrations" VALUES(26,'0026_any_locale',1798824169655937,2);
INSERT INTO "rota_migrations" VALUES(27,'0027_job_logs',1798824169656201,2);
INSERT INTO "rota_migrations" VALUES(28,'0028_fleets',1798824169656271,2);
INSERT INTO "rota_migrations" VALUES(29,'0029_batches',1798824169658012,2);
INSERT INTO "rota_migrations" VALUES(30,'0030_losses',1798824169667651,2);
INSERT INTO "rota_migrations" VALUES(31,'0031_permit_ids',1798824169667746,2);
INSERT INTO "rota_migrations" VALUES(32,'0032_versions',1798824169693816,2);
INSERT INTO "rota_migrations" VALUES(33,'0033_lasting_keys',1798824169694292,2);
INSERT INTO "rota_migrations" VALUES(34,'0034_key_sizes_and_retention',1798824169705844,2);
INSERT INTO "rota_migrations" VALUES(35,'0035_worker_requests',1798824169718392,2);
INSERT INTO "rota_migrations" VALUES(36,'0036_arrivals',1798824169726294,2);
INSERT INTO "rota_migrations" VALUES(37,'0037_envelopes',1798824169727042,2);
INSERT INTO "rota_migrations" VALUES(38,'0038_owners',1798824169744688,37);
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
INSERT INTO "rota_stored_schedules" VALUES('digest','default',1767615300000000,'52f8005d8d9d65b0','{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"queue\":\"digests\"}","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"52f8005d8d9d65b0","inherited":["queue","max_attempts","expires","fair"]}');
INSERT INTO "rota_stored_schedules" VALUES('show','bounded',1767729600000000,'6e3344d2532a6825','{"state":{"task":"show","name":"bounded","cron":"0 20 * * * from 2026-01-06T12:00:00+00:00 until 2026-01-08T12:00:00+00:00","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767729600000000,"keep_until":1768334400000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"bounded\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"6e3344d2532a6825","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO "rota_stored_schedules" VALUES('show','zoned',1774699200000000,'e0b785231e0a83f0','{"state":{"task":"show","name":"zoned","cron":"@every 1d in Europe/Berlin from 2026-03-28T12:00:00+00:00","zone":"Europe/Berlin","worker":"","settled_at":1767614400000000,"next_at":1774699200000000,"keep_until":1775304000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"zoned\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"e0b785231e0a83f0","inherited":["queue","priority","max_attempts","expires","fair"]}');
INSERT INTO "rota_stored_schedules" VALUES('show','once',1767643200000000,'16b74ad476919074','{"state":{"task":"show","name":"once","cron":"0 20 * * *","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767643200000000,"keep_until":1768248000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"once\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"once","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":253370764800000000,"request":null},"catch_up":3600000000,"revision":"16b74ad476919074","inherited":["queue","priority","max_attempts","expires","fair"]}');
CREATE TABLE rota_tasks (
    name text primary key,
    queue text not null,
    priority integer not null,
    max_attempts integer not null
, expires bigint, at_most_once boolean not null default false, retention text, call_defaults text);
INSERT INTO "rota_tasks" VALUES('auction','stalls',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('cart','stalls',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('catalogue','desk',0,5,NULL,0,NULL,'{"key":"all","replace":true,"delay":600000000,"max_delay":900000000}');
INSERT INTO "rota_tasks" VALUES('caught','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('chat','stage',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('concurrent','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('crash','crashes',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('declined','strict',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('declined_unread','strict',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('deliver','stalls',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('digest','digests',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('gather','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('gather_failed','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('gather_in_time','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('gather_too_late','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('greet','greetings',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('index','items',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('lend','desk',0,5,NULL,0,NULL,'{"computes_key":true,"key_for":86400000000}');
INSERT INTO "rota_tasks" VALUES('nested','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('paid','strict',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('race','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('receipt','stage',0,5,NULL,0,'{"succeeded":7776000000000}',NULL);
INSERT INTO "rota_tasks" VALUES('reserve','desk',0,5,NULL,0,NULL,'{"delay":300000000}');
INSERT INTO "rota_tasks" VALUES('season','stage',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('seat','seats',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('sell','sales',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('show','shows',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('signal','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('sleep','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('square','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('stream','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('threads','default',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('ticket','tickets',0,5,NULL,0,NULL,NULL);
INSERT INTO "rota_tasks" VALUES('tour','stage',0,5,NULL,0,NULL,NULL);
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
, trouble text, limits text, supports integer, records_starts boolean, excluded text, task_versions text, fault text, retentions text, takes_requests integer, request text, quiet integer, queue_slots text, supervisor text);
INSERT INTO "rota_workers" VALUES('00000000-0000-0000-0000-000000000003','porter','host',7,'["gate"]','[]',1,3600000000,'0.4.0',1767614400000000,1767618000000000,0,NULL,NULL,38,0,NULL,NULL,NULL,NULL,1,'stop',1,NULL,NULL);
INSERT INTO "rota_workers" VALUES('00000000-0000-0000-0000-000000000004','clerk','host',8,'["attic"]','[]',4,3600000000,'0.5.0',1767614400000000,1767618000000000,0,NULL,NULL,38,0,NULL,NULL,NULL,NULL,0,NULL,0,'{"attic":2}','head');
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
CREATE INDEX rota_jobs_owner
on rota_jobs (case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end, id)
where instr(context, '"rota.user"') > 0;
CREATE INDEX rota_history_owner
on rota_history (case when json_valid(context) then substr(json_extract(context, '$."rota.user"'), 1, 200) end, id)
where instr(context, '"rota.user"') > 0;
COMMIT;
