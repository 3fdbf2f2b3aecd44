-- Older processes go on.

drop table rota_slots;

drop table rota_tallies;

-- A row to lock for each sequence in recent use. Row locks take no room in the server's lock table, unlike advisory locks.
-- A row has no state, so any unlocked one may be deleted.
create table rota_sequence_locks (
    name text collate "C" primary key
) with (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    autovacuum_vacuum_cost_delay = 0
);

-- Each role gets the privileges on the new table that it has on the jobs.
select set_config('rota.jobs_table', pg_typeof(null::rota_jobs)::text, false);

do $grants$ declare
    granted record;
    begin
    for granted in
        select c.relnamespace::regnamespace as schema, a.privilege_type as privilege,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class as c cross join aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) as a
        where c.oid = current_setting('rota.jobs_table')::regclass and pg_get_userbyid(a.grantee) <> current_user
    loop
        execute 'grant ' || granted.privilege || ' on ' || granted.schema || '.ROTA_SEQUENCE_LOCKS to ' || granted.grantee;
    end loop;
end $grants$;

-- Remove in the release after 0.12, with its trigger and the fragment `lock_sequences_for_0_11`.
-- A process of 0.11 takes only advisory locks, so it does not wait for a transaction with too many sequences for those. This
-- takes the row's lock for it, and refuses a ticket that is out of date by then. On its own connections, 0.11 then tries again.
create function rota_check_ticket() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $ticket$ begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    insert into ROTA_SEQUENCE_LOCKS values (new.sequence) on conflict (name) do update set name = excluded.name where false;
    if exists (
        select from ROTA_JOBS
        where sequence = new.sequence and ticket >= new.ticket and changed_by is distinct from pg_current_xact_id()::text::bigint
        union all
        select from ROTA_HISTORY where sequence = new.sequence and ticket >= new.ticket and halt and state = 'failed'
    ) then
        raise serialization_failure using message = 'a newer Rota has just enqueued into the same sequence: try again';
    end if;
    return new;
end $ticket$;

create trigger rota_ticket_taken before update of ticket on rota_jobs
for each row when (coalesce(current_setting('rota.sequences_locked', true), '') = '') execute function rota_check_ticket();

-- The last pause of a partition. A pause also sets `closed_until`, which is all that claims obey.
alter table rota_rooms add column paused_at bigint;

alter table rota_rooms add column paused_until bigint;

alter table rota_rooms add column paused_by text;

create index rota_rooms_paused on rota_rooms (paused_until) where paused_until is not null;

-- The own burst of an override. It applies while `size` is the size in `burst_for`, because 0.11 changes `size` alone.
alter table rota_limits add column burst integer;

alter table rota_limits add column burst_for text;

alter table rota_key_sizes add column burst integer;

alter table rota_key_sizes add column burst_for text;

-- The sizes that callers' transactions have changed, until `promote` has rechecked their held jobs. `key` is empty for a whole
-- limit. The id is random, because logical replication copies no counter.
create table rota_resizes (
    id text collate "C" primary key default gen_random_uuid()::text,
    name text not null,
    key text not null
);

-- Each role gets the privileges on the new table that it has on the jobs.
do $grants$ declare
    granted record;
    begin
    for granted in
        select c.relnamespace::regnamespace as schema, a.privilege_type as privilege,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class as c cross join aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) as a
        where c.oid = current_setting('rota.jobs_table')::regclass and pg_get_userbyid(a.grantee) <> current_user
    loop
        execute 'grant ' || granted.privilege || ' on ' || granted.schema || '.ROTA_RESIZES to ' || granted.grantee;
    end loop;
end $grants$;

-- The same function as before, but it leaves a finished job alone that has its sequence, because an update also recounts it.
create or replace function rota_end_links() returns trigger language plpgsql
set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $links$ declare
    ended record;
    inbox_lock constant text := chr(31) || 'posted' || chr(31) || '%' || chr(30);
    envelope constant text := '%' || chr(31) || 'envelope' || chr(31) || '0';
    begin
    perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
    select state, reason, result, sequence into ended from ROTA_HISTORY where id = old.id;
    if old.key is not null or old.key_waiting then
        update ROTA_LINKS
        set stage = 'abandoned',
            outcome = coalesce(
                ended.state, case when old.worker is not null and not old.cancelling then 'succeeded' else 'cancelled' end
            )
        where job = old.id and name like envelope;
    end if;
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
        -- Each statement has its own snapshot, so a sender may have committed an envelope since the first.
        delete from ROTA_LINKS
        where job = old.id and stage <> 'abandoned' and name not like inbox_lock and not (stage = 'ended' and name like envelope);
        delete from ROTA_LINKS
        where ctid = any(array(select ctid from ROTA_LINKS where job = old.id and name like inbox_lock for update skip locked));
    elsif old.sequence is not null and ended.sequence is null then
        -- For workers of 0.11, which do not copy the column. Remove in the release after 0.12.
        update ROTA_HISTORY set sequence = old.sequence where id = old.id;
    end if;
    return null;
end $links$;

-- The same function as before, but it refuses a task that declares a sequence. It keeps its privileges, but not its settings.
create or replace function rota_enqueue(
    task text, args jsonb default '{}', queue text default null, priority integer default null, run_at timestamptz default null,
    delay interval default null, key text default null, max_attempts integer default null, key_until text default null
) returns uuid language plpgsql as $enqueue$ #variable_conflict use_column
    <<job>> declare
    created constant bigint := extract(epoch from statement_timestamp()) * 1000000;
    never constant bigint := 253370764800000000;
    lacks_grants constant text := ': to debounce, grant this role update on ROTA_JOBS, and select, insert, update on ROTA_LINKS';
    start timestamptz;
    defaults jsonb;
    declared record;
    option record;
    due bigint;
    tick bigint;
    id uuid;
    idle record;
    timer_in bigint;
    lasts boolean;
    key_for interval;
    debounces boolean;
    may_debounce boolean := false;
    max_delay bigint;
    payload text;
    holder record;
    predecessor uuid;
    may_miss_predecessor boolean := false;
    begin
    select * into declared from ROTA_TASKS where name = ROTA_ENQUEUE.task;
    queue := coalesce(queue, declared.queue, 'default');
    defaults := coalesce(declared.call_defaults, '{}');
    key := coalesce(key, defaults ->> 'key');
    if defaults ? 'computes_key' and key is null then
        raise invalid_parameter_value using message = 'this task computes its unique key in Python: pass it with key =>';
    end if;
    if defaults ? 'sequence' or defaults ? 'computes_sequence' then
        raise invalid_parameter_value using message = 'this task declares a sequence, which SQL cannot join: enqueue it from Python';
    end if;
    -- The sender's own key_until wins over the task's debounce.
    debounces := defaults ? 'replace' and coalesce(key_until, 'started') = 'started';
    if debounces then
        may_debounce := has_table_privilege('ROTA_JOBS', 'update') and has_table_privilege('ROTA_LINKS', 'select')
            and has_table_privilege('ROTA_LINKS', 'insert') and has_table_privilege('ROTA_LINKS', 'update');
    end if;
    key_until := coalesce(key_until, case
        when debounces or defaults ? 'key_waiting' then 'started'
        when (defaults ->> 'key_for')::bigint > 3e15 then 'forever'
        else defaults ->> 'key_for' || ' us'
    end, 'finished');
    lasts := key is not null and key_until not in ('finished', 'started');
    key_for := case when key_until not in ('finished', 'started', 'forever') then key_until end;
    start := coalesce(run_at, statement_timestamp() + coalesce(delay, (defaults ->> 'delay' || ' us')::interval, '0'));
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
    elsif key_for < interval '0' then
        raise invalid_parameter_value using message = 'the key_until of a job must not be negative';
    end if;
    due := extract(epoch from start) * 1000000;
    -- The task's max_delay does not apply to a sender that asks for a later time.
    if debounces and due <= created + (defaults ->> 'max_delay')::bigint then
        max_delay := defaults ->> 'max_delay';
    end if;
    payload := case when jsonb_typeof(args) = 'array' then jsonb_build_object('*', args) else args end;
    priority := coalesce(priority, declared.priority, 0);
    max_attempts := coalesce(max_attempts, declared.max_attempts, 5);
    -- Workers that predate expiry would run the job too late.
    if declared.expires is not null and (select max(needs) from ROTA_MIGRATIONS) < 14 then
        if exists (select from ROTA_WORKERS where supports is null) then
            raise exception 'this task expires, and a worker is too old for that: install a newer Rota there';
        end if;
        update ROTA_MIGRATIONS set needs = 14 where version = (select max(version) from ROTA_MIGRATIONS);
    end if;
    loop
        -- A version 7 UUID, laid out like those that Python makes: 48 bits of milliseconds and 18 of their fraction.
        tick := extract(epoch from clock_timestamp()) * 1000000;
        tick := (tick / 1000 << 18) + (mod(tick, 1000) << 18) / 1000;
        id := overlay(lpad(to_hex(tick >> 6), 15, '0') placing '7' from 13 for 0) || to_hex(128 + (tick & 63))
            || left(md5(gen_random_uuid()::text), 14);
        if lasts then
            -- The key is reserved as an expired one, and gets its time once the job is added.
            insert into ROTA_KEYS (task, key, job, created_at, expires_at)
            values (ROTA_ENQUEUE.task, ROTA_ENQUEUE.key, job.id, 0, 0)
            on conflict do nothing;
            if not found then
                update ROTA_KEYS set job = job.id, created_at = 0, expires_at = 0
                where task = ROTA_ENQUEUE.task and key = ROTA_ENQUEUE.key and expires_at <= created;
            end if;
            if not found then
                select k.job into job.id from ROTA_KEYS as k
                where task = ROTA_ENQUEUE.task and key = ROTA_ENQUEUE.key and (expires_at is null or expires_at > created);
                continue when not found;
                return job.id;
            end if;
        end if;
        -- The same as `replace_steps` in a caller's transaction.
        if may_debounce then
            update ROTA_JOBS set key_waiting = true
            where key = ROTA_ENQUEUE.key and task = ROTA_ENQUEUE.task
            returning id, worker is not null or (claim > 0 and waits is not null) as has_begun,
                      created_at + job.max_delay as max_due, coalesce(not_before, due) as due
            into holder;
            if holder.has_begun then
                update ROTA_JOBS set key = null where id = holder.id;
            elsif found then
                id := holder.id;
                due := least(due, holder.max_due);
                if due <= created then
                    due := least(due, holder.due);
                end if;
                update ROTA_JOBS
                set queue = ROTA_ENQUEUE.queue, args = payload, priority = ROTA_ENQUEUE.priority,
                    max_attempts = ROTA_ENQUEUE.max_attempts, context = null, fair = null,
                    due = case when waits > 0 then due else job.due end, not_before = case when waits > 0 then job.due end,
                    state = case when job.due > created or waits > 0 then 'scheduled' else 'queued' end,
                    expires_at = greatest(job.due, created) + declared.expires, max_due = holder.max_due,
                    replaced = coalesce(replaced, 0) + 1, excused = claim, looks = 0, losses = 0, spared = null, reason = null,
                    version = null, held_limit = null, held_key = null, leads = null, debounce_key = key
                where id = job.id;
                exit;
            end if;
        end if;
        insert into ROTA_JOBS (
            id, task, queue, args, priority, due, state, max_attempts, key, created_at, expires_at, key_waiting, replaced,
            max_due, debounce_key
        )
        values (
            job.id, ROTA_ENQUEUE.task, ROTA_ENQUEUE.queue, payload, ROTA_ENQUEUE.priority, job.due,
            case when job.due > created then 'scheduled' else 'queued' end, ROTA_ENQUEUE.max_attempts, ROTA_ENQUEUE.key, created,
            job.due + declared.expires, key_until = 'started', case when debounces then 0 end, created + job.max_delay,
            case when debounces then ROTA_ENQUEUE.key end
        )
        on conflict do nothing;
        if found then
            if debounces then
                select id into predecessor from ROTA_JOBS
                where debounce_key = ROTA_ENQUEUE.key and task = ROTA_ENQUEUE.task and key is null
                order by created_at desc, id desc
                limit 1;
                may_miss_predecessor := current_setting('transaction_isolation') in ('repeatable read', 'serializable');
            end if;
            exit;
        end if;
        continue when may_debounce;
        select id into job.id from ROTA_JOBS where key = ROTA_ENQUEUE.key and task = ROTA_ENQUEUE.task;
        if found then
            if debounces then
                raise warning using message = 'job ' || job.id || ' keeps its older arguments' || lacks_grants;
            end if;
            return job.id;
        end if;
    end loop;
    -- The same as `follow_predecessor_steps` in a caller's transaction.
    if may_debounce and (predecessor is not null or may_miss_predecessor) then
        if predecessor is not null then
            insert into ROTA_LINKS (job, name, n, parent, is_strict, output, stage)
            values (job.id, '', 0, predecessor, false, false, 'new');
        else
            insert into ROTA_LINKS (job, name, n, parent, is_strict, output, stage, outcome)
            values (job.id, '', 0, '00000000-0000-0000-0000-000000000000', false, false, 'ended', 'succeeded');
        end if;
        update ROTA_JOBS set waits = 1, state = 'scheduled', not_before = due, due = never where id = job.id;
    elsif predecessor is not null then
        raise warning using message = 'job ' || job.id || ' may run before the older job ' || predecessor || lacks_grants;
    end if;
    if lasts then
        update ROTA_KEYS
        set created_at = created,
            expires_at = created + case when key_for is not null then extract(epoch from least(key_for, '100 years')) * 1000000 end
        where task = ROTA_ENQUEUE.task and key = ROTA_ENQUEUE.key;
    end if;
    timer_in := least(case when job.due > created then job.due end, job.due + declared.expires) - created;
    select max(wake_channel) as any_channel, bool_or(poll is null) as mixed, max(poll) as poll,
           array_agg(wake_channel) as newest, array_agg(wake_channel) filter (where serves) as serving
    into idle
    from (
        select wake_channel, poll,
               coalesce(queues::jsonb ? ROTA_ENQUEUE.queue, not (excluded::jsonb ? ROTA_ENQUEUE.queue), true) as serves
        -- That index skips the versions of the workers' rows that an old snapshot keeps.
        from (select * from ROTA_WORKERS where asleep and lease_until > created order by lease_until offset 0) as leased
        where wake_channel is not null and notify is not false
        order by wake_channel collate "C" desc
    ) as ordered;
    -- A worker's own channel starts with the name of the one that all workers listen to.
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
end $enqueue$;

do $search_path$ declare
    schema constant text := (select relnamespace::regnamespace from pg_class where oid = current_setting('rota.jobs_table')::regclass);
    begin
    execute 'alter function ' || schema || '.ROTA_ENQUEUE set search_path = pg_catalog, ' || schema || ', pg_temp'
        || ' set enable_seqscan = off set enable_bitmapscan = off set jit = off'
        || ' set standard_conforming_strings = on set timezone = ''UTC''';
end $search_path$;
