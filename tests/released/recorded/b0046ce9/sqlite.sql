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
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bbd-7dfe-b8ca-c79b2f7bcf2d',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',6626,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bbe-7b7b-8222-e1cd569d29ff',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',3223,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bbf-76e0-96cd-640f0a69ef2c',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',3643,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc0-7333-ab0f-81bab6283412',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',2546,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc0-7e61-ab5c-5ebbe5510dba',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',1826,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',3370,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',7452,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc3-70b1-b1fd-6b3136b2a994',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',5508,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc3-7c77-b443-9951d3febc93',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',6556,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',8362,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',5760,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc5-7e88-a07f-238493d12be5',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',4509,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bdf-741d-b6e1-4f70828ade21',1,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'failed',135,'rota.signals.Abandon','negative','Traceback (most recent call last):
  File "/tmp/tmp6l67ugs8/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative',NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc0-7e61-ab5c-5ebbe5510dba',2,1,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,'snoozed',3837,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07',2,1,'01a2c8d6-1c2a-79dc-99f6-a7b467cd7732',1767614400000000,'snoozed',3123,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2',2,1,'01a2c8d6-1c2a-79dc-99f6-a7b467cd7732',1767614400000000,'snoozed',6991,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c3b-7e74-a1ad-628a1f7929e0',1,1,'01a2c8d6-1c3e-730d-9886-0231a70b8c8a',1767614400000000,'again',195,'OSError','busy','OSError: busy',NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c4c-70e0-94be-e87ebed8a5c7',1,1,'01a2c8d6-1c4d-7db2-b10c-3a50bec9d6c5',1767614400000000,'snoozed',2762,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c4c-796e-aa01-015b836c8efc',1,1,'01a2c8d6-1c4d-7db2-b10c-3a50bec9d6c5',1767614400000000,'snoozed',2319,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c4d-71e6-a419-d8a92bf14b9f',1,1,'01a2c8d6-1c4d-7db2-b10c-3a50bec9d6c5',1767614400000000,'snoozed',5639,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c5e-77fc-9ae9-5086f23cde48',1,1,'00000000-0000-0000-0000-000000000001',1767614400001000,'lost',1000,'WorkerLost','worker lost: the lease of crashed 1 (00000000-0000-0000-0000-000000000001) ran out','',NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c5e-77fc-9ae9-5086f23cde48',2,2,'00000000-0000-0000-0000-000000000002',1767614400002000,'lost',1000,'WorkerLost','worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out','',NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c62-71d7-a416-ce06ade1001a',1,1,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,'snoozed',1943,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956',1,1,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,'snoozed',4331,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c63-79c9-a8b2-8e0dd48ac2fc',1,1,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,'snoozed',2186,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c63-79c9-a8b2-8e0dd48ac2fc',2,1,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,'snoozed',2299,NULL,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c65-7351-b7c6-b04ef5effc9b',1,1,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,'failed',154,'rota.signals.Abandon','sold out','Traceback (most recent call last):
  File "/tmp/tmp6l67ugs8/tests/released/theatre.py", line 53, in _ticket
    raise Abandon("sold out")
rota.signals.Abandon: sold out',NULL);
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa',1,1,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,'again',153,'ValueError','a guest is rude','Traceback (most recent call last):
  File "/tmp/tmp6l67ugs8/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude','call_failed');
INSERT INTO "rota_attempts" VALUES('01a2c8d6-1c7f-7026-922c-91312ccce311',1,1,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,'again',153,'ValueError','a guest is rude','Traceback (most recent call last):
  File "/tmp/tmp6l67ugs8/tests/released/theatre.py", line 57, in _seat
    raise ValueError("a guest is rude")
ValueError: a guest is rude','call_failed');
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
INSERT INTO "rota_history" VALUES('01a2c8d6-1bdf-741d-b6e1-4f70828ade21','square','default','failed',0,1767614400000000,1767614400000000,1,0,5,'{"n":-1}',NULL,0,'01a2c8d6-1bc6-7c66-8c38-b93afb650875',1767614400000000,1767614400000000,135,NULL,'negative',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1bd2-7494-ba4a-729a2480ac9e','square','parts','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":2}',NULL,0,'01a2c8d6-1c22-7dd1-a210-e8e1376eb075',1767614400000000,1767614400000000,56,'4',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c3c-76eb-a4c9-a7db6b53e6fb','index','items','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"words":"read"}',NULL,0,'01a2c8d6-1c3e-730d-9886-0231a70b8c8a',1767614400000000,1767614400000000,195,'"READ"',NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c3b-70fb-b90c-687d68d2cb0f','index','items','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"words":"rated"}',NULL,0,'01a2c8d6-1c3e-730d-9886-0231a70b8c8a',1767614400000000,1767614400000000,195,'"RATED"',NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c3d-7615-a22c-d6ef1743ff15','greet','greetings','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"name":"Ada"}',NULL,0,'01a2c8d6-1c3e-730d-9886-0231a70b8c8a',1767614400000000,1767614400000000,169,'"Ada"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c64-724a-ab65-6710bf111c22','receipt','stage','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{}',NULL,0,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,1767614400000000,33,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c64-7c35-9ed5-47e96341b445','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":0}',NULL,0,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,1767614400000000,32,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c65-7351-b7c6-b04ef5effc9b','ticket','tickets','failed',0,1767614400000000,1767614400000000,1,0,5,'{"number":-1}',NULL,0,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,1767614400000000,154,NULL,'sold out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c65-7dee-9e01-c785ca202586','ticket','tickets','cancelled',0,1767614400000000,1767614400000000,0,0,5,'{"number":1}',NULL,0,NULL,NULL,1767614400000000,NULL,NULL,'dependency 01a2c8d6-1c65-7351-b7c6-b04ef5effc9b failed: sold out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,'01a2c8d6-1c65-7351-b7c6-b04ef5effc9b');
INSERT INTO "rota_history" VALUES('01a2c8d6-1c67-7ab9-aaee-616610e8d621','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":3}','daily',0,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,1767614400000000,32,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c7a-75ff-ac3a-61f50b11b1e8','ticket','tickets','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"number":4}',NULL,0,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,1767614400000000,30,NULL,NULL,NULL,'{"rota.user":"ada"}',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c81-75f2-87bc-b49fd8f80776','sell','sales','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"agent":"acme"}',NULL,0,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,1767614400000000,32,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2c8d6-1c82-7427-ba3d-f9410bc359f1','sell','sales','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"agent":"other"}',NULL,0,'01a2c8d6-1c86-7103-be74-4f0f261f41cd',1767614400000000,1767614400000000,30,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bbd-7dfe-b8ca-c79b2f7bcf2d','sleep','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bbe-7b7b-8222-e1cd569d29ff','gather','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bbf-76e0-96cd-640f0a69ef2c','gather_in_time','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc0-7333-ab0f-81bab6283412','gather_too_late','default','{}',0,1767614700000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc0-7e61-ab5c-5ebbe5510dba','gather_failed','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07','signal','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2','race','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc3-70b1-b1fd-6b3136b2a994','caught','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc3-7c77-b443-9951d3febc93','concurrent','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f','threads','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c','nested','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bc5-7e88-a07f-238493d12be5','stream','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,2,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bd2-74df-a677-7267812664e4','square','parts','{"n":3}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bd8-7193-8a20-4acb68528da9','square','later','{"n":4}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1bdc-709a-824d-14b83825596a','square','unserved','{"n":5}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c3b-7e74-a1ad-628a1f7929e0','index','items','{"words":"retried"}',0,1767614430000000,'scheduled',5,NULL,0,1767614400000000,1,0,0,NULL,NULL,0,'busy',NULL,NULL,NULL,'{"rota.batch":["e93d325ebb7de38c2ac4298390ecf6e4",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c46-770a-b780-99293dabc633','index','items','{"words":"waits"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c46-7fc3-b1e7-f8d7f5494736','index','items','{"words":"waits too"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["6e361c67a1238b0b08e3f7cec2c34151",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c47-781a-a8de-44e21b43f2a9','index','items','{"words":"full"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c47-7fc0-8b13-b492d62590f0','index','items','{"words":"fuller"}',0,1767614460000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c48-784d-b585-c7670cd34d35','index','items','{"words":"fullest"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["9692e4bb89d4a11693dbacfee54fff1c",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c49-70f7-9966-40691a15e2e1','index','items','{"words":"delayed"}',0,1767618060000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["4e732ddd976fb896d534e322c2930b2a",3,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c49-7985-a2f4-883541edadd7','greet','greetings','{"name":"Grace"}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c4a-70e2-8fa2-3a2c8d26668b','index','items','{"words":"pending"}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,'{"rota.batch":["3e7f1015aad5ce045b771d14b3d9267d",3,60000000]}',NULL,NULL,NULL,NULL,1,1767614460000000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c4c-70e0-94be-e87ebed8a5c7','paid','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c4c-796e-aa01-015b836c8efc','declined','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c4d-71e6-a419-d8a92bf14b9f','declined_unread','strict','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c5e-77fc-9ae9-5086f23cde48','crash','crashes','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,2,0,0,NULL,NULL,0,'worker lost: the lease of crashed 2 (00000000-0000-0000-0000-000000000002) ran out',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,2,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c62-71d7-a416-ce06ade1001a','tour','stage','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,2,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','chat','stage','{}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c63-79c9-a8b2-8e0dd48ac2fc','season','stage','{"number":2}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c7f-7026-922c-91312ccce311','seat','seats','{"guests":"rude"}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,'a guest is rude',NULL,NULL,NULL,'{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,1);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa','seat','seats','{"guests":"polite"}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,'a guest is rude',NULL,NULL,NULL,'{"rota.batch":["a2247e4b780b55973ea49a37a2405a07",2,60000000]}',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,1);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c81-7d0f-af59-fdd05bdb6eed','sell','sales','{"agent":"acme"}',0,1767614400000000,'held',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,'sales','"acme"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2c8d6-1c82-7ac3-9563-e45a9a42ee97','sell','sales','{"agent":"other"}',0,1767614400000000,'held',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,'sales','"other"',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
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
INSERT INTO "rota_keys" VALUES('','c8fcb89bfb67444afd4df529c2b46282','01a2c8d6-1c7a-75ff-ac3a-61f50b11b1e8',1767614400000000,1767700800000000,'2699fe8a6c91e605111a15ced0fa3c5c','["01a2c8d6-1c7a-75ff-ac3a-61f50b11b1e8"]');
INSERT INTO "rota_keys" VALUES('ticket','daily','01a2c8d6-1c67-7ab9-aaee-616610e8d621',1767614400000000,1767700800000000,NULL,NULL);
INSERT INTO "rota_keys" VALUES('ticket','forever','01a2c8d6-1c66-7c0d-8b38-1af15f59f92c',1767614400000000,NULL,NULL,NULL);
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
INSERT INTO "rota_links" VALUES('01a2c8d6-1bbd-7dfe-b8ca-c79b2f7bcf2d','charge',0,NULL,0,0,'counted','succeeded',1,NULL,'"charge"  				 		  	 		 		 		 	  						 		  	   				 	 	 	 			 	 				     	 	  		    			  		 		 	  	  				 	 	   	 					  	  						    	');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bbd-7dfe-b8ca-c79b2f7bcf2d','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bbe-7b7b-8222-e1cd569d29ff','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":2,"task square":0,"field n":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bbe-7b7b-8222-e1cd569d29ff','squares',1,'01a2c8d6-1bd2-7494-ba4a-729a2480ac9e',0,1,'counted','succeeded',NULL,NULL,'4');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bbe-7b7b-8222-e1cd569d29ff','squares',2,'01a2c8d6-1bd2-74df-a677-7267812664e4',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1bbf-76e0-96cd-640f0a69ef2c','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767618000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bbf-76e0-96cd-640f0a69ef2c','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"field n":0,"99P3OI9f.0":0}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bbf-76e0-96cd-640f0a69ef2c','squares',1,'01a2c8d6-1bd8-7193-8a20-4acb68528da9',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc0-7333-ab0f-81bab6283412','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767614700000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc0-7333-ab0f-81bab6283412','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"field n":0,"4j__WFPn.0":0}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc0-7333-ab0f-81bab6283412','squares',1,'01a2c8d6-1bdc-709a-824d-14b83825596a',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc0-7e61-ab5c-5ebbe5510dba','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":1,"task square":0,"field n":0,"WwS1I_-H.0":0}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc0-7e61-ab5c-5ebbe5510dba','squares',1,'01a2c8d6-1bdf-741d-b6e1-4f70828ade21',0,1,'counted','failed',NULL,'negative',NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07','draft',0,NULL,0,0,'counted','succeeded',1,NULL,'"draft"	 	 	 		 			 				 	  		   	 				 		 	 			 	  			   		 	  	  				   		   			      				 			 				  	 	  		  		    		  	  		  	  	  ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07','firstexpects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"int","shape":{"kind":"int"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07','firstsignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2','approvesignal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2','rejectsignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-70b1-b1fd-6b3136b2a994','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]},"text":["same",null],"representation":["json","ConnectionResetError(104, ''reset'')"]}]},"seconds":0.0006892729999776748,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"cae66941d9efbd404e4d88758ea67670"}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-70b1-b1fd-6b3136b2a994','invoice',0,NULL,0,0,'counted','succeeded',2,NULL,'"invoice" 						 			      		  		 		 	 	 		 	 	   	 	   	 				 									 			  				  			 	 	 	   				 							 					   		        				      	');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-70b1-b1fd-6b3136b2a994','notifyerror0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"classes":[["builtins","ExceptionGroup"],["builtins","BaseExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]],"text":["same",null],"representation":["json","KeyError(''mail'')"]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]],"text":["same",null],"representation":["json","TimeoutError(''sms'')"]}]]]],"attributes":{"message":["json","both"]},"seconds":0.002848473999961243,"text":["same",null],"representation":["json","ExceptionGroup(''both'', [KeyError(''mail''), TimeoutError(''sms'')])"],"arguments":"cae66941d9efbd404e4d88758ea67670"}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-70b1-b1fd-6b3136b2a994','call',0,NULL,0,0,'counted','succeeded',4,NULL,'"call"  		 		 			 	  		 		 				  		      	 						 								 		    		   	  	       	   	 					     			      	    	  					  				   		  		');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-70b1-b1fd-6b3136b2a994','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-7c77-b443-9951d3febc93','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0,"began":{"slow\u001fbegan\u001f0":null}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-7c77-b443-9951d3febc93','fast',0,NULL,0,0,'counted','succeeded',2,NULL,'"fast" 		 							 		   	 	 	     	  			 	  	  		    		   	     		  		  	 			   					  		  		   	 	 		  		 	       				  	  		  	 		 	 ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-7c77-b443-9951d3febc93','slow',0,NULL,0,0,'counted','succeeded',3,NULL,'"slow"     			 	 		   			 	 	 		 	 		  				     					 			 		   		   		   				 		   	    	 				 		 	   	 	  		  		 	  	 			  			   	 		');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc3-7c77-b443-9951d3febc93','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f','page 1',0,NULL,0,0,'counted','succeeded',2,NULL,'"page 1"  		 	  			    	   		  		  		 	  	 	  	 			  		  	 	 	  		 					 	   		  	 	  	  					 	 		 	 		        		  	 			  		 	 	  	  		');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f','seen1',0,NULL,0,0,'counted','succeeded',3,NULL,'{"seconds":0.0,"began":{"page 2\u001fbegan\u001f0":"page 1"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f','page 2',0,NULL,0,0,'counted','succeeded',4,NULL,'"page 2"	 			 	 		   		  		 			 		   	  		 			   	   	 		 		 		  		       	  	 	 	 	  	 						 			 			  		 			  	  	      	  				  		 	 ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f','seen2',0,NULL,0,0,'counted','succeeded',5,NULL,'{"seconds":0.0,"began":{"page 3\u001fbegan\u001f0":"page 2"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f','page 3',0,NULL,0,0,'counted','succeeded',6,NULL,'"page 3"	  	 			    	 	 		 	 	  	     		   	   		 	 			   	 		  	 			  		     		  	      		 	    		 			  	   								 	 	 	 	    						 ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc4-7802-8401-14fb352b5d2f','cool off',0,NULL,0,0,'counted','succeeded',7,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"inside":{"pick\u001ferror\u001f0":"finished\u001ferror\u001f0"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c','pick',0,NULL,0,0,'counted','succeeded',2,NULL,'"pick"   		 		 	 	 	 	   	 			    		 	   	  			 	   	  			   	 	 		 	  	 		   		  	   		 	 		  	 			      		 			  	 					     		   	  ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c','finished',0,NULL,0,0,'counted','succeeded',3,NULL,'"pick"		  	 	 			  		  		 	  	 	     			 		  				 					 				 	 	       	  			  	  		 		   	    			 	 		   			 	 	  		  			 		  			    ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c','seen1',0,NULL,0,0,'counted','succeeded',4,NULL,'{"inside":{"pack\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c','pack',0,NULL,0,0,'counted','succeeded',5,NULL,'"pack" 			 			 		  	 	   	 			    						 		  		 					     		  	   						 	   		   	 	 	   			  	     		    						  					    	 			 			 ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c','seen2',0,NULL,0,0,'counted','succeeded',6,NULL,'{"inside":{"cool off\u001ferror\u001f0":"unfinished\u001ferror\u001f0"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-73ae-9380-ed1a38efb29c','cool off',0,NULL,0,0,'counted','succeeded',7,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-7e88-a07f-238493d12be5','wordsstream0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",115,"tea",1]');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-7e88-a07f-238493d12be5','wordsstream0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",229,"is",1]');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-7e88-a07f-238493d12be5','begin',0,NULL,0,0,'counted','succeeded',1,NULL,'"tea is"				 	    					   		   	  			  		  		 	    	   	  	    	  	     		       		  	  	 		 		   	 					  			 	 						 	 	  	     	 			');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-7e88-a07f-238493d12be5','goexpects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc5-7e88-a07f-238493d12be5','gosignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc0-7e61-ab5c-5ebbe5510dba','squareserror0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c8d6-1bdf-741d-b6e1-4f70828ade21 failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c8d6-1bdf-741d-b6e1-4f70828ade21 failed: negative"]],"seconds":0.0008249580000097012,"text":["same",null],"representation":["json","GatherFailed(\"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2c8d6-1bdf-741d-b6e1-4f70828ade21 failed: negative\")"],"outcomes":{"1":["failed","negative"]}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc0-7e61-ab5c-5ebbe5510dba','refund',0,NULL,0,0,'counted','succeeded',3,NULL,'"refund" 	  		  		   	  	 	  	 	 				 		  	  	 			       					 	  	 			  			 	      	  	 	  		 	 	 	 		 	 	 		  				  			      					 	  ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc0-7e61-ab5c-5ebbe5510dba','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07','firstsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'1');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2','rejectsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"too dear"');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07','goexpects0',0,NULL,0,0,'counted','succeeded',4,NULL,'{"name":"str","shape":{"kind":"str"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc1-7a0d-9bf7-0903cf099a07','gosignal0',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767618000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2','rejectseen0',0,NULL,0,0,'counted','succeeded',4,NULL,'{"waits":true}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1bc2-751e-9a90-fd5b252172c2','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c4a-70e2-8fa2-3a2c8d26668b','',1,'01a2c8d6-1c49-7985-a2f4-883541edadd7',1,0,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1c4c-70e0-94be-e87ebed8a5c7','pay',0,NULL,0,0,'counted','succeeded',1,NULL,'null	 	 	    		 			  	  			    			 				    				  		  			 		   	 	 		 		 	   	   	      									  			 	 			 			 	 		      					 	   ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c4c-70e0-94be-e87ebed8a5c7','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c4c-796e-aa01-015b836c8efc','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0005757900000276095,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c4c-796e-aa01-015b836c8efc','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c4d-71e6-a419-d8a92bf14b9f','seen0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"seconds":0.0}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c4d-71e6-a419-d8a92bf14b9f','payseen0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"error":{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51]},"seconds":0.0009924820000151158,"text":["same",null],"representation":["json","DeclinedError(''declined with 51'')"],"arguments":"2c0c45ef1087c0a75e798278d850e367"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c4d-71e6-a419-d8a92bf14b9f','cool off',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c65-7dee-9e01-c785ca202586','',1,'01a2c8d6-1c65-7351-b7c6-b04ef5effc9b',1,0,'counted','failed',NULL,'sold out',NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','postedline',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','postedlineevent-1',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','line #1signal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"read"');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-71d7-a416-ce06ade1001a','travel',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','line #1signal0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":253370764800000000,"message":1}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','line #2expects0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"name":"str","shape":{"kind":"str"}}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','line #2signal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":253370764800000000,"message":1}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c63-79c9-a8b2-8e0dd48ac2fc','play',0,NULL,0,0,'counted','succeeded',1,NULL,'"play 2"  	       			 		  				   	 				      	  	   	  		     		    		   	   	 		 		    	 	  	 		 		 	 			 	  			    	 		     	 		 	  	 ');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c63-79c9-a8b2-8e0dd48ac2fc','break',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','postedlineevent-2',1,NULL,0,0,'counted','succeeded',NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2c8d6-1c62-7d6b-ad60-376f60b21956','lineinbox0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"unread"');
CREATE TABLE rota_logs (
    job text not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);
INSERT INTO "rota_logs" VALUES('01a2c8d6-1c3c-76eb-a4c9-a7db6b53e6fb',1,1,'[[0,0,"","","{\"leader\":\"01a2c8d6-1c3c-76eb-a4c9-a7db6b53e6fb\",\"claim\":1,\"size\":3,\"items\":[\"01a2c8d6-1c3b-70fb-b90c-687d68d2cb0f\",\"01a2c8d6-1c3b-7e74-a1ad-628a1f7929e0\",\"01a2c8d6-1c3c-76eb-a4c9-a7db6b53e6fb\"]}"]]');
INSERT INTO "rota_logs" VALUES('01a2c8d6-1c3b-70fb-b90c-687d68d2cb0f',1,1,'[[0,0,"","","{\"leader\":\"01a2c8d6-1c3c-76eb-a4c9-a7db6b53e6fb\",\"claim\":1,\"size\":3}"]]');
INSERT INTO "rota_logs" VALUES('01a2c8d6-1c3b-7e74-a1ad-628a1f7929e0',1,1,'[[0,0,"","","{\"leader\":\"01a2c8d6-1c3c-76eb-a4c9-a7db6b53e6fb\",\"claim\":1,\"size\":3,\"items\":[\"01a2c8d6-1c3b-70fb-b90c-687d68d2cb0f\",\"01a2c8d6-1c3b-7e74-a1ad-628a1f7929e0\",\"01a2c8d6-1c3c-76eb-a4c9-a7db6b53e6fb\"],\"source\":[\"01a2c8d6-1c3b-7e74-a1ad-628a1f7929e0\",1]}"]]');
INSERT INTO "rota_logs" VALUES('01a2c8d6-1c3d-7615-a22c-d6ef1743ff15',1,1,'[[1,1798665804868203,"INFO","stdout","hello, Ada"]]');
INSERT INTO "rota_logs" VALUES('01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa',1,1,'[[0,0,"","","{\"leader\":\"01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa\",\"claim\":1,\"size\":2,\"items\":[\"01a2c8d6-1c7f-7026-922c-91312ccce311\",\"01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa\"],\"source\":[\"01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa\",1]}"]]');
INSERT INTO "rota_logs" VALUES('01a2c8d6-1c7f-7026-922c-91312ccce311',1,1,'[[0,0,"","","{\"leader\":\"01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa\",\"claim\":1,\"size\":2,\"items\":[\"01a2c8d6-1c7f-7026-922c-91312ccce311\",\"01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa\"],\"source\":[\"01a2c8d6-1c7f-79f1-bc83-c1f312cd34aa\",1]}"]]');
CREATE TABLE rota_metrics (
    series text not null,
    position integer not null,
    data text not null,
    primary key (series, position)
);
INSERT INTO "rota_metrics" VALUES('version',0,'[1767614400000000,"01a2c8d6-1c20-7b85-96d4-b2a1a6396cac"]');
INSERT INTO "rota_metrics" VALUES('index',0,'{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"13":1},5508,5508,5508],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"13":1},6556,6556,6556],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"11":1},3223,3223,3223],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"9":1,"12":1},5663,1826,3837],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"12":1},3643,3643,3643],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"11":1},2546,2546,2546],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"13":1},5760,5760,5760],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"14":1},7452,7452,7452],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"11":1},3370,3370,3370],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"13":1},6626,6626,6626],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"1":1},135,135,135],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"12":1},4509,4509,4509],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"14":1},8362,8362,8362],[{"0":1},0,0,0],0,0,0,0]]],"writers":{}}');
INSERT INTO "rota_metrics" VALUES('[60]',1767614400000000,'[[0,1,0,13,0,0,0,[{"13":4,"11":3,"9":1,"12":3,"14":2,"1":1},63353,135,8362],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600]',1767614400000000,'[[0,1,0,13,0,0,0,[{"13":4,"11":3,"9":1,"12":3,"14":2,"1":1},63353,135,8362],[{"0":14},0,0,0],0,0,0,0],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"13":4,"11":3,"9":1,"12":3,"14":2,"1":1},63353,135,8362],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"13":4,"11":3,"9":1,"12":3,"14":2,"1":1},63353,135,8362],[{"0":14},0,0,0],0,0,0,0],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"13":1},5508,5508,5508],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"13":1},5508,5508,5508],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"13":1},6556,6556,6556],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"13":1},6556,6556,6556],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},3223,3223,3223],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},3223,3223,3223],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"9":1,"12":1},5663,1826,3837],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"9":1,"12":1},5663,1826,3837],[{"0":2},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},3643,3643,3643],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},3643,3643,3643],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},2546,2546,2546],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},2546,2546,2546],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"13":1},5760,5760,5760],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"13":1},5760,5760,5760],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},7452,7452,7452],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},7452,7452,7452],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},3370,3370,3370],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},3370,3370,3370],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"13":1},6626,6626,6626],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"13":1},6626,6626,6626],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"1":1},135,135,135],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"1":1},135,135,135],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4509,4509,4509],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4509,4509,4509],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},8362,8362,8362],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},8362,8362,8362],[{"0":1},0,0,0],0,0,0,0],null]');
INSERT INTO "rota_metrics" VALUES('[60,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0],0,0,0,0],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('pending',14766116420803,'["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"0":1},56,56,56],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO "rota_metrics" VALUES('pending',199818846440148,'["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"11":1},3123,3123,3123],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"13":1},6991,6991,6991],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('pending',248001763054594,'["",1,[[1767614400000000,"items","index",[2,0,1,0,0,0,0,[{"2":3},585,195,195],[{"0":3},0,0,0],1,3,0,1767614400999999]],[1767614400000000,"greetings","greet",[1,0,0,0,0,0,0,[{"2":1},169,169,169],[{"0":1},0,0,0],0,0,0,1767614400999999]]]]');
INSERT INTO "rota_metrics" VALUES('audit',1767614400000000,'{"at":1767614400000000,"user":"ops","source":"cli","action":"edit","description":"changed 1 job","jobs":1,"ids":["01a2c8d6-1c49-7985-a2f4-883541edadd7"]}');
INSERT INTO "rota_metrics" VALUES('audit-jobs-23',1767614400000000,'["883541edadd7"]');
INSERT INTO "rota_metrics" VALUES('pending',164621768073331,'["",1,[[1767614400000000,"strict","paid",[0,0,0,1,0,0,0,[{"11":1},2762,2762,2762],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined",[0,0,0,1,0,0,0,[{"10":1},2319,2319,2319],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"strict","declined_unread",[0,0,0,1,0,0,0,[{"13":1},5639,5639,5639],[{"0":1},0,0,0],0,0,0,0]]]]');
INSERT INTO "rota_metrics" VALUES('pending',100293710837517,'["",1,[[1767614400000000,"stage","tour",[0,0,0,1,0,0,0,[{"9":1},1943,1943,1943],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","chat",[0,0,0,1,0,0,0,[{"12":1},4331,4331,4331],[{"0":1},0,0,0],0,0,0,0]],[1767614400000000,"stage","season",[0,0,0,2,0,0,0,[{"10":2},4485,2186,2299],[{"0":2},0,0,0],0,0,0,0]],[1767614400000000,"stage","receipt",[1,0,0,0,0,0,0,[{"0":1},33,33,33],[{"0":1},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"tickets","ticket",[4,1,0,0,0,0,0,[{"0":4,"2":1},280,30,154],[{"0":5},0,0,0],0,0,0,1767614400999999]],[1767614400000000,"seats","seat",[0,0,2,0,0,0,0,[{"2":2},306,153,153],[{"0":2},0,0,0],1,2,0,0]],[1767614400000000,"sales","sell",[2,0,0,0,0,0,0,[{"0":2},62,30,32],[{"0":2},0,0,0],0,0,0,1767614400999999]]]]');
CREATE TABLE rota_migrations (version integer primary key, name text not null, applied_at bigint not null, needs integer not null default 2);
INSERT INTO "rota_migrations" VALUES(1,'0001_tables',1798665804706860,2);
INSERT INTO "rota_migrations" VALUES(2,'0002_limits',1798665804707687,2);
INSERT INTO "rota_migrations" VALUES(3,'0003_queues',1798665804707785,2);
INSERT INTO "rota_migrations" VALUES(4,'0004_context',1798665804708232,2);
INSERT INTO "rota_migrations" VALUES(5,'0005_trouble',1798665804708460,2);
INSERT INTO "rota_migrations" VALUES(6,'0006_needs',1798665804708687,2);
INSERT INTO "rota_migrations" VALUES(7,'0007_places',1798665804710178,2);
INSERT INTO "rota_migrations" VALUES(9,'0009_worker_limits',1798665804710633,2);
INSERT INTO "rota_migrations" VALUES(10,'0010_schedules',1798665804710748,2);
INSERT INTO "rota_migrations" VALUES(11,'0011_space_for_claims',1798665804710774,2);
INSERT INTO "rota_migrations" VALUES(12,'0012_history',1798665804710855,2);
INSERT INTO "rota_migrations" VALUES(13,'0013_finished_counts',1798665804711244,2);
INSERT INTO "rota_migrations" VALUES(14,'0014_expiry_and_debounce',1798665804712728,2);
INSERT INTO "rota_migrations" VALUES(15,'0015_wakeups',1798665804712759,2);
INSERT INTO "rota_migrations" VALUES(16,'0016_workflows',1798665804714919,2);
INSERT INTO "rota_migrations" VALUES(17,'0017_starts',1798665804716033,2);
INSERT INTO "rota_migrations" VALUES(18,'0018_counter_search_path',1798665804716064,2);
INSERT INTO "rota_migrations" VALUES(19,'0019_watches',1798665804716075,2);
INSERT INTO "rota_migrations" VALUES(20,'0020_enqueue_function',1798665804716082,2);
INSERT INTO "rota_migrations" VALUES(21,'0021_changed_by',1798665804716089,2);
INSERT INTO "rota_migrations" VALUES(22,'0022_stored_schedules',1798665804716604,2);
INSERT INTO "rota_migrations" VALUES(23,'0023_declared_at_most_once',1798665804717011,2);
INSERT INTO "rota_migrations" VALUES(24,'0024_signals',1798665804719337,2);
INSERT INTO "rota_migrations" VALUES(25,'0025_sharing',1798665804721744,2);
INSERT INTO "rota_migrations" VALUES(26,'0026_any_locale',1798665804721776,2);
INSERT INTO "rota_migrations" VALUES(27,'0027_job_logs',1798665804721871,2);
INSERT INTO "rota_migrations" VALUES(28,'0028_fleets',1798665804721897,2);
INSERT INTO "rota_migrations" VALUES(29,'0029_batches',1798665804722409,2);
INSERT INTO "rota_migrations" VALUES(30,'0030_losses',1798665804722839,2);
INSERT INTO "rota_migrations" VALUES(31,'0031_permit_ids',1798665804722868,2);
INSERT INTO "rota_migrations" VALUES(32,'0032_versions',1798665804725600,2);
INSERT INTO "rota_migrations" VALUES(33,'0033_lasting_keys',1798665804725773,2);
INSERT INTO "rota_migrations" VALUES(34,'0034_key_sizes_and_retention',1798665804726799,34);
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
INSERT INTO "rota_stored_schedules" VALUES('digest','default',1767615300000000,'6c00d1c60c8998d4','{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"queue\":\"digests\"}","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"6c00d1c60c8998d4"}');
INSERT INTO "rota_stored_schedules" VALUES('show','bounded',1767729600000000,'f67c2c24c0dd6fdf','{"state":{"task":"show","name":"bounded","cron":"0 20 * * * from 2026-01-06T12:00:00+00:00 until 2026-01-08T12:00:00+00:00","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767729600000000,"keep_until":1768334400000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"bounded\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"f67c2c24c0dd6fdf"}');
INSERT INTO "rota_stored_schedules" VALUES('show','zoned',1774699200000000,'8c353c80a460e1ff','{"state":{"task":"show","name":"zoned","cron":"@every 1d in Europe/Berlin from 2026-03-28T12:00:00+00:00","zone":"Europe/Berlin","worker":"","settled_at":1767614400000000,"next_at":1774699200000000,"keep_until":1775304000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"zoned\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":null,"request":null},"catch_up":3600000000,"revision":"8c353c80a460e1ff"}');
INSERT INTO "rota_stored_schedules" VALUES('show','once',1767643200000000,'fff4bc23853cdb27','{"state":{"task":"show","name":"once","cron":"0 20 * * *","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767643200000000,"keep_until":1768248000000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"{\"expires\":null,\"fair\":null,\"max_attempts\":5,\"priority\":0,\"queue\":\"shows\"}","task":"show","queue":"shows","args":"{\"name\":\"once\"}","priority":0,"run_at":null,"delay":0,"max_attempts":5,"key":"once","key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null,"key_for":253370764800000000,"request":null},"catch_up":3600000000,"revision":"fff4bc23853cdb27"}');
CREATE TABLE rota_tasks (
    name text primary key,
    queue text not null,
    priority integer not null,
    max_attempts integer not null
, expires bigint, at_most_once boolean not null default false, retention text);
INSERT INTO "rota_tasks" VALUES('caught','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('chat','stage',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('concurrent','default',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('crash','crashes',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('declined','strict',0,5,NULL,0,NULL);
INSERT INTO "rota_tasks" VALUES('declined_unread','strict',0,5,NULL,0,NULL);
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
, trouble text, limits text, supports integer, records_starts boolean, excluded text, task_versions text, fault text, retentions text);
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
CREATE INDEX rota_keys_expiry on rota_keys (expires_at) where expires_at is not null;
COMMIT;
