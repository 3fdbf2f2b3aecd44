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
INSERT INTO "rota_attempts" VALUES('01a2b22b-f93f-7bbe-bb29-10635e9bd6d9',1,1,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,'snoozed',30883,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b22b-f94f-7ca2-8a45-7a61e2d37934',1,1,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,'snoozed',40244,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b22b-f958-7ef5-9a14-d02c34b9bbad',1,1,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,'snoozed',44413,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b22b-f93f-7bbe-bb29-10635e9bd6d9',2,1,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,'snoozed',14271,NULL,NULL,NULL);
INSERT INTO "rota_attempts" VALUES('01a2b22b-fa7a-78f1-af01-392af6d3acc4',1,1,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,'failed',302,'rota.signals.Abandon','seven is broken','Traceback (most recent call last):
  File "/tmp/tmphp8123mb/tests/released/workshop.py", line 27, in square
    raise Abandon("seven is broken")
rota.signals.Abandon: seven is broken');
INSERT INTO "rota_attempts" VALUES('01a2b22b-f958-7ef5-9a14-d02c34b9bbad',2,1,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,'failed',25409,'rota.execution.steps.GatherFailed','1 of the 2 jobs of the step ''squares'' did not succeed; job 01a2b22b-fa7a-78f1-af01-392af6d3acc4 failed: seven is broken','Traceback (most recent call last):
  File "/tmp/tmphp8123mb/tests/released/workshop.py", line 43, in checkout
    squares = job.gather("squares", square.using(queue=queue), [(n,) for n in numbers])
  File "/tmp/tmphp8123mb/src/rota/tasks/steps.py", line 109, in gather
    return self._steps().gather(name, task, calls)
  File "/tmp/tmphp8123mb/src/rota/execution/steps.py", line 101, in gather
    raise GatherFailed(
rota.execution.steps.GatherFailed: 1 of the 2 jobs of the step ''squares'' did not succeed; job 01a2b22b-fa7a-78f1-af01-392af6d3acc4 failed: seven is broken');
CREATE TABLE rota_finished_counts (
    queue text not null,
    task text not null,
    state text not null,
    jobs integer not null,
    oldest integer not null,
    primary key (queue, task, state)
) without rowid;
INSERT INTO "rota_finished_counts" VALUES('default','checkout','failed',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('default','square','failed',1,1767614400000000);
INSERT INTO "rota_finished_counts" VALUES('default','square','succeeded',3,1767614400000000);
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
, context text, sequence text);
INSERT INTO "rota_history" VALUES('01a2b22b-f8ec-777c-a2a7-73842c2f4b23','square','default','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":2}',NULL,0,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,1767614400000000,129,'4',NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2b22b-fa03-71e1-a503-2d732f85e1f5','square','default','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":4}',NULL,0,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,1767614400000000,133,'16',NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2b22b-fa7a-78f1-af01-392af6d3acc4','square','default','failed',0,1767614400000000,1767614400000000,1,0,5,'{"n":7}',NULL,0,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,1767614400000000,302,NULL,'seven is broken',NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2b22b-fa7a-7a1e-bd38-ce720a5daaf7','square','default','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":8}',NULL,0,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,1767614400000000,118,'64',NULL,NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2b22b-f958-7ef5-9a14-d02c34b9bbad','checkout','default','failed',0,1767614400000000,1767614400000000,2,1,5,'{"numbers":[7,8],"queue":"default"}',NULL,0,'01a2b22b-f9b3-745f-b225-bced805130e7',1767614400000000,1767614400000000,25409,NULL,'1 of the 2 jobs of the step ''squares'' did not succeed; job 01a2b22b-fa7a-78f1-af01-392af6d3acc4 failed: seven is broken',NULL,NULL,NULL);
INSERT INTO "rota_history" VALUES('01a2b22b-fa50-719e-9a20-39a19b0d54f5','square','parts','succeeded',0,1767614400000000,1767614400000000,1,0,5,'{"n":5}',NULL,0,'01a2b22b-fb70-7f2a-bdd9-aee64421c9dd',1767614400000000,1767614400000000,89,'25',NULL,NULL,NULL,NULL);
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
, held_limit text, held_key text, context text, expires_at bigint, replaced integer, max_due bigint, awaited boolean, waits integer, not_before bigint, sequence text, ticket bigint);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f8fd-7c71-a937-c87cd3066a00','square','default','{"n":3}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f904-76e9-815d-bf49fc4a5ba8','total','default','{"$outputs":[{"argument":"parts","link":1,"count":2}],"parts":null}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,1767614400000000,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f929-7358-8bce-628ab23a35c2','report','default','{}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,1767614400000000,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f93f-7bbe-bb29-10635e9bd6d9','checkout','default','{"numbers":[4],"queue":"default"}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,2,2,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f94f-7ca2-8a45-7a61e2d37934','checkout','default','{"numbers":[5,6],"queue":"parts"}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,1,1,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f969-7fc3-bf7d-1329a4241412','square','default','{"n":10}',0,1767615000000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,0,NULL,'account',1);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f975-7d99-8b88-27423eed95db','square','default','{"n":11}',0,253370764800000000,'scheduled',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,1767614400000000,'account',2);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f98c-7640-8e23-349e2f7864cf','square','codes','{"n":12}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,1767614460000000,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b22b-f99f-738e-a942-e8ff6eff7d54','square','default','{"n":14}',0,1767614700000000,'scheduled',5,'index',1,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,1,1767615300000000,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "rota_jobs" VALUES('01a2b22b-fa50-7232-abd0-0f8c3b519da3','square','parts','{"n":6}',0,1767614400000000,'queued',5,NULL,0,1767614400000000,0,0,0,NULL,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,1,NULL,NULL,NULL,NULL);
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
INSERT INTO "rota_links" VALUES('01a2b22b-f904-76e9-815d-bf49fc4a5ba8','',1,'01a2b22b-f8ec-777c-a2a7-73842c2f4b23',1,1,'counted','succeeded',NULL,NULL,'4');
INSERT INTO "rota_links" VALUES('01a2b22b-f904-76e9-815d-bf49fc4a5ba8','',2,'01a2b22b-f8fd-7c71-a937-c87cd3066a00',1,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2b22b-f929-7358-8bce-628ab23a35c2','',1,'01a2b22b-f8ec-777c-a2a7-73842c2f4b23',0,0,'counted','succeeded',NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2b22b-f929-7358-8bce-628ab23a35c2','',2,'01a2b22b-f8fd-7c71-a937-c87cd3066a00',0,0,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2b22b-f975-7d99-8b88-27423eed95db','',0,'01a2b22b-f969-7fc3-bf7d-1329a4241412',0,0,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2b22b-f93f-7bbe-bb29-10635e9bd6d9','charge',0,NULL,0,0,'counted','succeeded',1,NULL,'"payment-1"');
INSERT INTO "rota_links" VALUES('01a2b22b-f93f-7bbe-bb29-10635e9bd6d9','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":1}');
INSERT INTO "rota_links" VALUES('01a2b22b-f93f-7bbe-bb29-10635e9bd6d9','squares',1,'01a2b22b-fa03-71e1-a503-2d732f85e1f5',0,1,'counted','succeeded',NULL,NULL,'16');
INSERT INTO "rota_links" VALUES('01a2b22b-f94f-7ca2-8a45-7a61e2d37934','charge',0,NULL,0,0,'counted','succeeded',1,NULL,'"payment-1"');
INSERT INTO "rota_links" VALUES('01a2b22b-f94f-7ca2-8a45-7a61e2d37934','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":2}');
INSERT INTO "rota_links" VALUES('01a2b22b-f94f-7ca2-8a45-7a61e2d37934','squares',1,'01a2b22b-fa50-719e-9a20-39a19b0d54f5',0,1,'counted','succeeded',NULL,NULL,'25');
INSERT INTO "rota_links" VALUES('01a2b22b-f94f-7ca2-8a45-7a61e2d37934','squares',2,'01a2b22b-fa50-7232-abd0-0f8c3b519da3',0,1,'open',NULL,NULL,NULL,NULL);
INSERT INTO "rota_links" VALUES('01a2b22b-f958-7ef5-9a14-d02c34b9bbad','charge',0,NULL,0,0,'counted','succeeded',1,NULL,'"payment-1"');
INSERT INTO "rota_links" VALUES('01a2b22b-f958-7ef5-9a14-d02c34b9bbad','squares',0,NULL,0,0,'counted','succeeded',2,NULL,'{"jobs":2}');
INSERT INTO "rota_links" VALUES('01a2b22b-f958-7ef5-9a14-d02c34b9bbad','squares',1,'01a2b22b-fa7a-78f1-af01-392af6d3acc4',0,1,'counted','failed',NULL,'seven is broken',NULL);
INSERT INTO "rota_links" VALUES('01a2b22b-f958-7ef5-9a14-d02c34b9bbad','squares',2,'01a2b22b-fa7a-7a1e-bd38-ce720a5daaf7',0,1,'counted','succeeded',NULL,NULL,'64');
INSERT INTO "rota_links" VALUES('01a2b22b-f93f-7bbe-bb29-10635e9bd6d9','cool off',0,NULL,0,0,'counted','succeeded',3,NULL,'{"until":1767615000000000}');
CREATE TABLE rota_metrics (
    series text not null,
    position integer not null,
    data text not null,
    primary key (series, position)
);
INSERT INTO "rota_metrics" VALUES('version',0,'[1767614400000000,"01a2b22b-fb49-78e2-8702-42cbf340a419"]');
INSERT INTO "rota_metrics" VALUES('index',0,'{"queues":{"default":1767614400000000,"codes":1767614400000000,"parts":1767614400000000},"pairs":[[1767614400000000,"default","checkout",[0,1,0,4,0,0,0,[{"15":1,"18":2,"19":2},155220,14271,44413],[{"0":5},0,0,0]]],[1767614400000000,"default","square",[3,1,0,0,0,0,0,[{"1":3,"4":1},682,118,302],[{"0":4},0,0,0]]]],"writers":{}}');
INSERT INTO "rota_metrics" VALUES('[60]',1767614400000000,'[[3,2,0,4,0,0,0,[{"15":1,"18":2,"19":2,"1":3,"4":1},155902,118,44413],[{"0":9},0,0,0]],[3,0,8,0]]');
INSERT INTO "rota_metrics" VALUES('[3600]',1767614400000000,'[[3,2,0,4,0,0,0,[{"15":1,"18":2,"19":2,"1":3,"4":1},155902,118,44413],[{"0":9},0,0,0]],[3,0,8,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default"]',1767614400000000,'[[3,2,0,4,0,0,0,[{"15":1,"18":2,"19":2,"1":3,"4":1},155902,118,44413],[{"0":9},0,0,0]],[0,0,8,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"default"]',1767614400000000,'[[3,2,0,4,0,0,0,[{"15":1,"18":2,"19":2,"1":3,"4":1},155902,118,44413],[{"0":9},0,0,0]],[0,0,8,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"default","checkout"]',1767614400000000,'[[0,1,0,4,0,0,0,[{"15":1,"18":2,"19":2},155220,14271,44413],[{"0":5},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","checkout"]',1767614400000000,'[[0,1,0,4,0,0,0,[{"15":1,"18":2,"19":2},155220,14271,44413],[{"0":5},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"default","square"]',1767614400000000,'[[3,1,0,0,0,0,0,[{"1":3,"4":1},682,118,302],[{"0":4},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[3600,"default","square"]',1767614400000000,'[[3,1,0,0,0,0,0,[{"1":3,"4":1},682,118,302],[{"0":4},0,0,0]],null]');
INSERT INTO "rota_metrics" VALUES('[60,"codes"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"codes"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[1,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[60,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('[3600,"parts"]',1767614400000000,'[[0,0,0,0,0,0,0,[{},0,0,0],[{},0,0,0]],[2,0,0,0]]');
INSERT INTO "rota_metrics" VALUES('pending',173551836003065,'["",1,[[1767614400000000,"parts","square",[1,0,0,0,0,0,0,[{"0":1},89,89,89],[{"0":1},0,0,0]]]]]');
CREATE TABLE rota_migrations (version integer primary key, name text not null, applied_at bigint not null, needs integer not null default 2);
INSERT INTO "rota_migrations" VALUES(1,'0001_tables',1798285555835324,2);
INSERT INTO "rota_migrations" VALUES(2,'0002_limits',1798285555836501,2);
INSERT INTO "rota_migrations" VALUES(3,'0003_queues',1798285555836632,2);
INSERT INTO "rota_migrations" VALUES(4,'0004_context',1798285555837211,2);
INSERT INTO "rota_migrations" VALUES(5,'0005_trouble',1798285555837493,2);
INSERT INTO "rota_migrations" VALUES(6,'0006_needs',1798285555837803,2);
INSERT INTO "rota_migrations" VALUES(7,'0007_places',1798285555856232,2);
INSERT INTO "rota_migrations" VALUES(9,'0009_worker_limits',1798285555857006,2);
INSERT INTO "rota_migrations" VALUES(10,'0010_schedules',1798285555857171,2);
INSERT INTO "rota_migrations" VALUES(11,'0011_space_for_claims',1798285555857204,2);
INSERT INTO "rota_migrations" VALUES(12,'0012_history',1798285555857307,2);
INSERT INTO "rota_migrations" VALUES(13,'0013_finished_counts',1798285555867877,2);
INSERT INTO "rota_migrations" VALUES(14,'0014_expiry_and_debounce',1798285555888778,2);
INSERT INTO "rota_migrations" VALUES(15,'0015_wakeups',1798285555888851,2);
INSERT INTO "rota_migrations" VALUES(16,'0016_workflows',1798285555916639,16);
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
    look_at integer,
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
    missed integer not null,
    primary key (task, name)
);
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
, expires bigint);
INSERT INTO "rota_tasks" VALUES('checkout','default',0,5,NULL);
INSERT INTO "rota_tasks" VALUES('report','default',0,5,NULL);
INSERT INTO "rota_tasks" VALUES('square','default',0,5,NULL);
INSERT INTO "rota_tasks" VALUES('total','default',0,5,NULL);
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
, trouble text, limits text, supports integer);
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
COMMIT;
