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
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdbd-75ee-b172-9f7833f85b4a',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',4484,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdbe-7cc9-9c0a-bdafd94c7052',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',4309,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdbf-7f0a-9b3e-f798fe528489',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',3743,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc1-7366-bd53-7815f9d5be65',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',2762,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc2-7270-a3ae-b90f4774ce30',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',1773,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc3-7048-b108-6df805412242',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',3077,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc3-7e6a-9ef3-8bdf88a0925e',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',9455,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc4-7cfd-bb77-9b30e49b6bb6',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',9432,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc6-7130-9f89-e471dda84e30',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',7732,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc6-7e57-ad23-df9314e546d6',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',7283,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc7-7aaa-8459-c668e74e28b1',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',4032,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc8-77b2-972f-4751e7d26490',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',4043,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cde3-7c00-9809-11f36226a577',1,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'failed',169,'rota.signals.Abandon','negative','Traceback (most recent call last):
  File "/tmp/tmpmyg2twr8/tests/released/agency.py", line 42, in _square
    raise Abandon("negative")
rota.signals.Abandon: negative');
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc2-7270-a3ae-b90f4774ce30',2,1,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,'snoozed',3444,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc3-7048-b108-6df805412242',2,1,'01a2b6fd-ce31-7678-ace1-c152b6a9804a',1767614400000000,'snoozed',2232,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b6fd-cdc3-7e6a-9ef3-8bdf88a0925e',2,1,'01a2b6fd-ce31-7678-ace1-c152b6a9804a',1767614400000000,'snoozed',4428,NULL,NULL,NULL);
CREATE TABLE rota_finished_counts (
    queue text not null,
    task text not null,
    state text not null,
    jobs integer not null,
    oldest integer not null,
    primary key (queue, task, state)
) without rowid;
INSERT INTO "rota_finished_counts" VALUES('default','square','failed',1,1767614400000000);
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
INSERT INTO "rota_history" VALUES('01a2b6fd-cde3-7c00-9809-11f36226a577','square','default','failed',0,1767614400000000,1767614400000000,1,0,5,'{"n":-1}',NULL,0,'01a2b6fd-cdc9-738d-ad2b-c20e8916f35a',1767614400000000,1767614400000000,169,NULL,'negative',NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2b6fd-cdd4-7e65-9888-01e2beca9c9b','square','parts','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":2}',NULL,0,'01a2b6fd-ce2c-7249-b1a5-817ed7707392',1767614400000000,1767614400000000,67,'4',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
, held_limit text, held_key text, context text, expires_at bigint, replaced integer, max_due bigint, awaited boolean, waits integer, not_before bigint, sequence text, ticket bigint, started integer, at_most_once boolean, listening boolean, woken boolean, halt boolean, stream_writes integer, fair text);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdbd-75ee-b172-9f7833f85b4a','sleep','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdbe-7cc9-9c0a-bdafd94c7052','gather','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdbf-7f0a-9b3e-f798fe528489','gather_in_time','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc1-7366-bd53-7815f9d5be65','gather_too_late','default','{}',0,1767614700000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc2-7270-a3ae-b90f4774ce30','gather_failed','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc3-7048-b108-6df805412242','signal','default','{}',0,1767618000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc3-7e6a-9ef3-8bdf88a0925e','race','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc4-7cfd-bb77-9b30e49b6bb6','caught','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc6-7130-9f89-e471dda84e30','concurrent','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc6-7e57-ad23-df9314e546d6','threads','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc7-7aaa-8459-c668e74e28b1','nested','default','{}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdc8-77b2-972f-4751e7d26490','stream','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,1,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cdd4-7f1b-8771-e57f1085b63d','square','parts','{"n":3}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cddc-7283-b2f0-b59cab113dc5','square','later','{"n":4}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b6fd-cde0-7682-b4a5-6f3942f19915','square','unserved','{"n":5}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO "rota_links" VALUES('01a2b6fd-cdbd-75ee-b172-9f7833f85b4a','charge',0,NULL,0,0,'counted','succeeded',1,NULL,'"charge"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdbd-75ee-b172-9f7833f85b4a','cool off',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdbe-7cc9-9c0a-bdafd94c7052','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":2,"task square":0,"BOQqbuep.0":0,"wDl9WzBv.0":1}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdbe-7cc9-9c0a-bdafd94c7052','squares',1,'01a2b6fd-cdd4-7e65-9888-01e2beca9c9b',0,1,'counted','succeeded',NULL,NULL,'4');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdbe-7cc9-9c0a-bdafd94c7052','squares',2,'01a2b6fd-cdd4-7f1b-8771-e57f1085b63d',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2b6fd-cdbf-7f0a-9b3e-f798fe528489','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767618000000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdbf-7f0a-9b3e-f798fe528489','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"99P3OI9f.0":0}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdbf-7f0a-9b3e-f798fe528489','squares',1,'01a2b6fd-cddc-7283-b2f0-b59cab113dc5',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc1-7366-bd53-7815f9d5be65','squaresgather0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":1767614700000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc1-7366-bd53-7815f9d5be65','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1,"task square":0,"4j__WFPn.0":0}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc1-7366-bd53-7815f9d5be65','squares',1,'01a2b6fd-cde0-7682-b4a5-6f3942f19915',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc2-7270-a3ae-b90f4774ce30','squares',0,NULL,0,0,'counted','succeeded',1,NULL,'{"jobs":1,"task square":0,"WwS1I_-H.0":0}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc2-7270-a3ae-b90f4774ce30','squares',1,'01a2b6fd-cde3-7c00-9809-11f36226a577',0,1,'counted','failed',NULL,'negative',NULL);
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7048-b108-6df805412242','draft',0,NULL,0,0,'counted','succeeded',1,NULL,'"draft"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7048-b108-6df805412242','firstsignal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7e6a-9ef3-8bdf88a0925e','approvesignal0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7e6a-9ef3-8bdf88a0925e','rejectsignal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc4-7cfd-bb77-9b30e49b6bb6','payerror0',0,NULL,0,0,'counted','succeeded',1,NULL,'{"classes":[["released.agency","DeclinedError"],["builtins","ValueError"]],"message":"declined with 51","args":[["json","declined with 51"]],"attributes":{"code":["json",51],"__cause__":["error",{"classes":[["builtins","ConnectionResetError"],["builtins","ConnectionError"],["builtins","OSError"]],"message":"[Errno 104] reset","args":[["json",104],["json","reset"]],"attributes":{"errno":["json",104],"strerror":["json","reset"]}}]},"seconds":0.0006439469998440472}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc4-7cfd-bb77-9b30e49b6bb6','invoice',0,NULL,0,0,'counted','succeeded',2,NULL,'"invoice"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc4-7cfd-bb77-9b30e49b6bb6','notifyerror0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"classes":[["builtins","ExceptionGroup"]],"message":"both (2 sub-exceptions)","args":[["json","both"],["list",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]]}]]]],"attributes":{"message":["json","both"],"exceptions":["tuple",[["error",{"classes":[["builtins","KeyError"],["builtins","LookupError"]],"message":"''mail''","args":[["json","mail"]]}],["error",{"classes":[["builtins","TimeoutError"],["builtins","OSError"]],"message":"sms","args":[["json","sms"]]}]]]},"seconds":0.006177309999884528}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc4-7cfd-bb77-9b30e49b6bb6','call',0,NULL,0,0,'counted','succeeded',4,NULL,'"call"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc4-7cfd-bb77-9b30e49b6bb6','cool off',0,NULL,0,0,'counted','succeeded',5,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc6-7130-9f89-e471dda84e30','fast',0,NULL,0,0,'counted','succeeded',1,NULL,'"fast"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc6-7130-9f89-e471dda84e30','slow',0,NULL,0,0,'counted','succeeded',2,NULL,'"slow"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc6-7130-9f89-e471dda84e30','cool off',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc6-7e57-ad23-df9314e546d6','page 1',0,NULL,0,0,'counted','succeeded',1,NULL,'"page 1"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc6-7e57-ad23-df9314e546d6','page 3',0,NULL,0,0,'counted','succeeded',2,NULL,'"page 3"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc6-7e57-ad23-df9314e546d6','page 2',0,NULL,0,0,'counted','succeeded',3,NULL,'"page 2"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc6-7e57-ad23-df9314e546d6','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc7-7aaa-8459-c668e74e28b1','pick',0,NULL,0,0,'counted','succeeded',1,NULL,'"pick"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc7-7aaa-8459-c668e74e28b1','finished',0,NULL,0,0,'counted','succeeded',2,NULL,'"pick"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc7-7aaa-8459-c668e74e28b1','pack',0,NULL,0,0,'counted','succeeded',3,NULL,'"pack"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc7-7aaa-8459-c668e74e28b1','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc8-77b2-972f-4751e7d26490','wordsstream0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",115,"tea"]');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc8-77b2-972f-4751e7d26490','wordsstream0',2,NULL,0,0,'counted','succeeded',NULL,NULL,'[1,"begin",229,"is"]');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc8-77b2-972f-4751e7d26490','begin',0,NULL,0,0,'counted','succeeded',1,NULL,'"tea is"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc8-77b2-972f-4751e7d26490','gosignal0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"until":253370764800000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc2-7270-a3ae-b90f4774ce30','squareserror0',0,NULL,0,0,'counted','succeeded',2,NULL,'{"classes":[["rota.execution.steps","GatherFailed"],["rota.errors","JobFailed"],["rota.errors","ResultError"],["rota.errors","RotaError"],["rota.model.control","Abandon"],["rota.model.control","JobControl"]],"message":"1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2b6fd-cde3-7c00-9809-11f36226a577 failed: negative","args":[["json","1 of the 1 jobs of the step ''squares'' did not succeed; job 01a2b6fd-cde3-7c00-9809-11f36226a577 failed: negative"]],"seconds":0.0004742730000089068}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc2-7270-a3ae-b90f4774ce30','refund',0,NULL,0,0,'counted','succeeded',3,NULL,'"refund"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc2-7270-a3ae-b90f4774ce30','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7048-b108-6df805412242','firstsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'1');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7e6a-9ef3-8bdf88a0925e','rejectsignal0',1,NULL,0,0,'counted','succeeded',NULL,NULL,'"too dear"');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7048-b108-6df805412242','gosignal0',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":1767618000000000}');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7e6a-9ef3-8bdf88a0925e','rejectseen0',0,NULL,0,0,'counted','succeeded',3,NULL,'null');
INSERT INTO "rota_links" VALUES('01a2b6fd-cdc3-7e6a-9ef3-8bdf88a0925e','cool off',0,NULL,0,0,'counted','succeeded',4,NULL,'{"until":1767615000000000}');
CREATE TABLE rota_metrics (
    series text not null,
    position integer not null,
    data text not null,
    primary key (series, position)
);
INSERT INTO "rota_metrics" VALUES('version',0,'[1767614400000000,"01a2b6fd-ce2a-7261-986e-f1132fe0ad10"]');
INSERT INTO "rota_metrics" VALUES('index',0,'{"queues":{"default":1767614400000000,"later":1767614400000000,"parts":1767614400000000,"unserved":1767614400000000},"pairs":[[1767614400000000,"default","caught",[0,0,0,1,0,0,0,[{"14":1},9432,9432,9432],[{"0":1},0,0,0]]],[1767614400000000,"default","concurrent",[0,0,0,1,0,0,0,[{"14":1},7732,7732,7732],[{"0":1},0,0,0]]],[1767614400000000,"default","gather",[0,0,0,1,0,0,0,[{"12":1},4309,4309,4309],[{"0":1},0,0,0]]],[1767614400000000,"default","gather_failed",[0,0,0,2,0,0,0,[{"9":1,"11":1},5217,1773,3444],[{"0":2},0,0,0]]],[1767614400000000,"default","gather_in_time",[0,0,0,1,0,0,0,[{"12":1},3743,3743,3743],[{"0":1},0,0,0]]],[1767614400000000,"default","gather_too_late",[0,0,0,1,0,0,0,[{"11":1},2762,2762,2762],[{"0":1},0,0,0]]],[1767614400000000,"default","nested",[0,0,0,1,0,0,0,[{"12":1},4032,4032,4032],[{"0":1},0,0,0]]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"14":1},9455,9455,9455],[{"0":1},0,0,0]]],[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"11":1},3077,3077,3077],[{"0":1},0,0,0]]],[1767614400000000,"default","sleep",[0,0,0,1,0,0,0,[{"12":1},4484,4484,4484],[{"0":1},0,0,0]]],[1767614400000000,"default","square",[0,1,0,0,0,0,0,[{"2":1},169,169,169],[{"0":1},0,0,0]]],[1767614400000000,"default","stream",[0,0,0,1,0,0,0,[{"12":1},4043,4043,4043],[{"0":1},0,0,0]]],[1767614400000000,"default","threads",[0,0,0,1,0,0,0,[{"14":1},7283,7283,7283],[{"0":1},0,0,0]]]],"writers":{}}');
INSERT INTO "rota_metrics" VALUES('[60]',1767614400000000,'[[0,1,0,13,0,0,0,[{"14":4,"12":5,"9":1,"11":3,"2":1},65738,169,9455],[{"0":14},0,0,0]],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600]',1767614400000000,'[[0,1,0,13,0,0,0,[{"14":4,"12":5,"9":1,"11":3,"2":1},65738,169,9455],[{"0":14},0,0,0]],[4,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"14":4,"12":5,"9":1,"11":3,"2":1},65738,169,9455],[{"0":14},0,0,0]],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"default"]',1767614400000000,'[[0,1,0,13,0,0,0,[{"14":4,"12":5,"9":1,"11":3,"2":1},65738,169,9455],[{"0":14},0,0,0]],[0,0,12,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},9432,9432,9432],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","caught"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},9432,9432,9432],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},7732,7732,7732],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","concurrent"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},7732,7732,7732],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4309,4309,4309],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4309,4309,4309],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"9":1,"11":1},5217,1773,3444],[{"0":2},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_failed"]',1767614400000000,'[[0,0,0,2,0,0,0,[{"9":1,"11":1},5217,1773,3444],[{"0":2},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},3743,3743,3743],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_in_time"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},3743,3743,3743],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},2762,2762,2762],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","gather_too_late"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},2762,2762,2762],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4032,4032,4032],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","nested"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4032,4032,4032],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},9455,9455,9455],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","race"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},9455,9455,9455],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},3077,3077,3077],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","signal"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"11":1},3077,3077,3077],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4484,4484,4484],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","sleep"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4484,4484,4484],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"2":1},169,169,169],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","square"]',1767614400000000,'[[0,1,0,0,0,0,0,[{"2":1},169,169,169],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4043,4043,4043],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","stream"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"12":1},4043,4043,4043],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},7283,7283,7283],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","threads"]',1767614400000000,'[[0,0,0,1,0,0,0,[{"14":1},7283,7283,7283],[{"0":1},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"later"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"unserved"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('pending',274016633694188,'["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"0":1},67,67,67],[{"0":1},0,0,0]]]]]');
INSERT INTO "rota_metrics" VALUES('pending',201860236877557,'["",1,[[1767614400000000,"default","signal",[0,0,0,1,0,0,0,[{"10":1},2232,2232,2232],[{"0":1},0,0,0]]],[1767614400000000,"default","race",[0,0,0,1,0,0,0,[{"12":1},4428,4428,4428],[{"0":1},0,0,0]]]]]');
CREATE TABLE rota_migrations (version integer primary key, name text not null, applied_at bigint not null, needs integer not null default 2);
INSERT INTO "rota_migrations" VALUES(1,'0001_tables',1798366416294413,2);
INSERT INTO "rota_migrations" VALUES(2,'0002_limits',1798366416295264,2);
INSERT INTO "rota_migrations" VALUES(3,'0003_queues',1798366416295340,2);
INSERT INTO "rota_migrations" VALUES(4,'0004_context',1798366416295787,2);
INSERT INTO "rota_migrations" VALUES(5,'0005_trouble',1798366416295998,2);
INSERT INTO "rota_migrations" VALUES(6,'0006_needs',1798366416296234,2);
INSERT INTO "rota_migrations" VALUES(7,'0007_places',1798366416297904,2);
INSERT INTO "rota_migrations" VALUES(9,'0009_worker_limits',1798366416298482,2);
INSERT INTO "rota_migrations" VALUES(10,'0010_schedules',1798366416298583,2);
INSERT INTO "rota_migrations" VALUES(11,'0011_space_for_claims',1798366416298598,2);
INSERT INTO "rota_migrations" VALUES(12,'0012_history',1798366416298655,2);
INSERT INTO "rota_migrations" VALUES(13,'0013_finished_counts',1798366416299029,2);
INSERT INTO "rota_migrations" VALUES(14,'0014_expiry_and_debounce',1798366416300627,2);
INSERT INTO "rota_migrations" VALUES(15,'0015_wakeups',1798366416300649,2);
INSERT INTO "rota_migrations" VALUES(16,'0016_workflows',1798366416302836,2);
INSERT INTO "rota_migrations" VALUES(17,'0017_starts',1798366416303938,2);
INSERT INTO "rota_migrations" VALUES(18,'0018_counter_search_path',1798366416303957,2);
INSERT INTO "rota_migrations" VALUES(19,'0019_watches',1798366416303964,2);
INSERT INTO "rota_migrations" VALUES(20,'0020_enqueue_function',1798366416303970,2);
INSERT INTO "rota_migrations" VALUES(21,'0021_changed_by',1798366416303976,2);
INSERT INTO "rota_migrations" VALUES(22,'0022_stored_schedules',1798366416304465,2);
INSERT INTO "rota_migrations" VALUES(23,'0023_declared_at_most_once',1798366416304923,2);
INSERT INTO "rota_migrations" VALUES(24,'0024_signals',1798366416307159,2);
INSERT INTO "rota_migrations" VALUES(25,'0025_sharing',1798366416309653,24);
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
INSERT INTO "rota_stored_schedules" VALUES('digest','default',1767615300000000,'d61e0ddb974a9086','{"state":{"task":"digest","name":"default","cron":"@every 15min","zone":"UTC","worker":"","settled_at":1767614400000000,"next_at":1767615300000000,"keep_until":1768220100000000,"last_at":null,"missed":0,"runs":""},"job":{"id":"","task":"digest","queue":"digests","args":"{\"n\":6}","priority":3,"run_at":null,"delay":0,"max_attempts":5,"key":null,"key_waiting":false,"context":null,"expires":null,"expires_at":null,"replace":false,"max_delay":null,"after":[],"sequence":null,"halt":false,"fair":null},"catch_up":3600000000,"revision":"d61e0ddb974a9086"}');
CREATE TABLE rota_tasks (
    name text primary key,
    queue text not null,
    priority integer not null,
    max_attempts integer not null
, expires bigint, at_most_once boolean not null default false);
INSERT INTO "rota_tasks" VALUES('caught','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('concurrent','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('digest','digests',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('gather','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('gather_failed','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('gather_in_time','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('gather_too_late','default',0,5,NULL,0);
INSERT INTO "rota_tasks" VALUES('nested','default',0,5,NULL,0);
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
COMMIT;
