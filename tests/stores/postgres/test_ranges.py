"""While a client holds a snapshot, the search for waiting jobs reads no dead index entries, and misses no job."""

from __future__ import annotations

import random
import threading
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from typing import Any

import psycopg
import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import Claimed, ClaimRequest, Completion, Dependency, Handover, State, Succeeded
from rota.stores import open_store
from rota.stores.postgres import ranges
from rota.stores.postgres.pool import PlanMode
from rota.stores.postgres.queries import Query
from rota.stores.postgres.ranges import Range, coalesce
from rota.stores.sql.rows import MERGE_FROM
from rota.testing.contract.channel_helpers import next_result, open_channel
from rota.testing.contract.helpers import join, new
from rota.testing.contract.limits.helpers import MAIL, mail
from support.postgres_servers import PostgresServer
from support.query_plans import HOT_ON_POSTGRES
from support.workers import eventually, working

QUEUES = tuple(f"q{n}" for n in range(MERGE_FROM + 1))
NOW = "(extract(epoch from clock_timestamp()) * 1000000)::bigint"


class Rig:
    """A store whose dead rows a client keeps, and a connection that writes as a process that knows nothing of ranges."""

    def __init__(self, server: PostgresServer, url: str, stack: ExitStack) -> None:
        self._server, self.url, self._stack = server, url, stack
        self.store: Any = stack.enter_context(closing(open_store(url)))
        self.worker = join(self.store)
        self.database = self.store._database
        self.other = self.connect(autocommit=True)
        self.holder = self.connect()
        self.holder.execute("set transaction isolation level repeatable read; select 1")

    def connect(self, autocommit: bool = False) -> psycopg.Connection[Any]:
        connection = self._stack.enter_context(closing(self._server.connect()))
        connection.execute("select set_config('search_path', %s, false)", (self.database._queries.quoted,))
        connection.autocommit = autocommit
        return connection

    def add(self, queue: str = "q0", priority: int = 0, due: str = NOW, state: str = "queued", on: Any = None) -> str:
        statement = f"""
            insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, created_at)
            values (gen_random_uuid(), 't', %s, '{{}}', %s, {due}, %s, 5, 0) returning id::text"""
        return str((on or self.other).execute(statement, (queue, priority, state)).fetchall()[0][0])

    def churn(self, jobs: int) -> None:
        """Leave dead entries in three priorities of every queue, and among scheduled jobs, expiring jobs and links."""
        self.other.execute(f"""
            insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, created_at, expires_at)
            select gen_random_uuid(), 't', 'q' || n / 12 % {len(QUEUES)}, '[]', n % 3 - 1, {NOW} - 60000000,
                   case when n % 4 = 0 then 'scheduled' else 'queued' end, 5, 0, {NOW}
            from generate_series(1, {jobs}) as n;
            delete from rota_jobs where task = 't';
            insert into rota_links (job, name, n, is_strict, output, stage)
            select gen_random_uuid(), '', 1, true, false, 'ended' from generate_series(1, {jobs});
            delete from rota_links""")

    def survey(self) -> bool:
        """Let the store check for a snapshot and renew its survey now, and return whether it has one."""
        self.other.execute("select pg_current_xact_id()")
        found = self.database._ranges
        found.check_soon()
        if found._survey is not None:
            found._survey = found._survey._replace(stale_at=0)
        found.update()
        return found._survey is not None

    def claim(self, limit: int = 100) -> list[str]:
        return [job.id for job in self.store.claim(ClaimRequest(self.worker, QUEUES, limit))]

    def buffers(self, query: str, mode: PlanMode, tables: Sequence[str] = ("rota_jobs", "rota_links"), **more: object) -> int:
        """Return how many pages of these tables and their indexes a query reads. Its changes are rolled back."""
        [(oids,)] = self.other.execute("select %s::text[]::regclass[]::oid[]::text", (list(tables),))
        fetched = f"""
            select sum(pg_stat_get_xact_blocks_fetched(oid)) from pg_class
            where oid = any('{oids}') or oid in (select indexrelid from pg_index where indrelid = any('{oids}'))"""
        params = {**(PARAMS.get(query) or HOT_ON_POSTGRES.get(query, {})), "worker": self.worker, "queues": QUEUES, "limit": 2}
        params |= more
        for name in params.keys() & {"partitions", "permits"}:
            params[name] = str(params[name]).replace('"mail"', f'"{MAIL}"')
        calls = self.database._ranges.adapt([(query, params)])
        with self.database._pool.session(self.database._queries, mode) as session:
            session.driver().execute("begin")
            [(before,)] = session.driver().execute(fetched)
            session.send(calls)
            [(after,)] = session.driver().execute(fetched)
            session.driver().execute("rollback")
        return int(after - before)

    def hold(self, priority: int = 0, due: str = NOW, queue: str = "q0", on: Any = None) -> str:
        statement = f"""
            insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, created_at, held_limit, held_key)
            values (gen_random_uuid(), 'mail', %s, '[[],{{}}]', %s, {due}, 'held', 5, 0, %s, '') returning id::text"""
        return str((on or self.other).execute(statement, (queue, priority, MAIL)).fetchall()[0][0])

    def admit(self, size: int, jobs: int = 0) -> list[Claimed]:
        """Enqueue jobs, and claim under a concurrency limit of this size."""
        self.store.insert([new("mail", "q0") for _ in range(jobs)])
        return list(self.store.admit(ClaimRequest(self.worker, QUEUES, 100, slots=100), mail(concurrency=size)).claimed)

    def hand_over(self, ended: Sequence[Claimed], size: int) -> list[Claimed]:
        request = ClaimRequest(self.worker, QUEUES, 100, handover=Handover((MAIL,), {MAIL: (size, ("mail",))}))
        with open_channel(self.store) as channel:
            channel.post(
                self.worker, [Completion(job.id, job.claim, Succeeded(), permits=((MAIL, ""),)) for job in ended], request
            )
            return list(next_result(channel).claimed)


PARAMS = {
    **{
        query: HOT_ON_POSTGRES[query]
        for query in ("claim", "claim_merged", "candidates", "candidates_merged", "hand_over", "queues", "next_due", "promote")
    },
    "claim_skipping": {**HOT_ON_POSTGRES["claim"], "skip": '{"q0":["other"]}'},
    "lock_expired": {"now": None},
    "has_wakeup_to_pass": {},
    "links_pending": {},
    "lock_pending_links": {},
}


@contextmanager
def pinned(server: PostgresServer, *, new_tables: bool = False) -> Iterator[Rig]:
    with ExitStack() as stack, pytest.MonkeyPatch.context() as patch:
        patch.setattr(ranges, "_SURVEY_INTERVAL", (3600, 3600))
        patch.setattr(ranges, "_FULL_SURVEY_INTERVAL", 3600)
        patch.setattr(ranges, "_CHECK_INTERVAL", 3600)
        rig = Rig(server, stack.enter_context(server.schema() if new_tables else server.tables()), stack)
        rig.churn(100)
        eventually(rig.survey)
        yield rig


@pytest.fixture
def rig(postgres_server: PostgresServer) -> Iterator[Rig]:
    with pinned(postgres_server) as rig:
        yield rig


@pytest.mark.parametrize("server", ["postgres_server", pytest.param("stock_postgres_server", marks=pytest.mark.slow)])
@pytest.mark.parametrize("backlogs", [1, len(QUEUES)])
@pytest.mark.slow
@pytest.mark.full(unless="9-postgres")
def test_dead_entries_add_no_reads(request: pytest.FixtureRequest, server: str, backlogs: int) -> None:
    """Each queue with a backlog has an old job before the dead entries and new jobs after them."""
    with pinned(request.getfixturevalue(server), new_tables=True) as rig:
        rig.store.set_idle(rig.worker, True)
        rig.other.execute("insert into rota_rooms (name, key, look_at) values (%s, '', 0)", (MAIL,))
        rig.churn(10_000)
        rig.survey()
        for queue in QUEUES[:backlogs]:
            rig.add(queue, 1, due="0")
            rig.add(queue, 1)
        rig.survey()
        rig.add(priority=-1)
        rig.add(state="scheduled")
        reads = {(query, mode): rig.buffers(query, mode) for query in PARAMS for mode in ("generic", "custom")}
        assert {query: pages for query, pages in reads.items() if pages > 175 + 5 * backlogs} == {}  # with planning
        rig.database._ranges._drop()
        assert min(rig.buffers(query, "generic") for query in ("claim", "promote")) > 300  # the entries are still there


@pytest.mark.parametrize("server", ["postgres_server", pytest.param("stock_postgres_server", marks=pytest.mark.slow)])
@pytest.mark.slow
def test_the_earlier_jobs_of_a_limit_add_no_reads(request: pytest.FixtureRequest, server: str) -> None:
    with pinned(request.getfixturevalue(server), new_tables=True) as rig:
        queries = ("hand_over", "release_held", "update_partitions", "partition_usage", "insert_permits")
        for query in queries:
            rig.buffers(query, "generic")  # the connection keeps these plans, made for empty tables
        rig.other.execute(f"""
            insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, created_at, held_limit, held_key)
            select gen_random_uuid(), 't', 'q0', '[]', n % 2, n % 100, 'held', 5, 0, '{MAIL}', ''
            from generate_series(1, 5000) as n;
            delete from rota_jobs;
            insert into rota_places (name, key, taken, jobs, number, oldest)
            select '{MAIL}', '', 1, to_jsonb(repeat('x', 1000)), n, n from generate_series(1, 2000) as n;
            delete from rota_places""")
        assert rig.hand_over(rig.admit(1, jobs=10), 1)
        rig.survey()
        for _ in range(2):
            reads = {query: rig.buffers(query, "generic", ("rota_jobs", "rota_places")) for query in queries}
            assert {query: pages for query, pages in reads.items() if pages > 180} == {}
            rig.other.execute("analyze rota_jobs, rota_places")
        rig.other.execute("delete from rota_jobs where state = 'held'")
        assert max(rig.buffers(query, "generic") for query in queries) < 180
        rig.database._ranges._drop()
        assert rig.buffers("hand_over", "generic") > 1000  # the entries are still there


@pytest.mark.slow
def test_a_fair_claim_reads_only_the_next_keys_even_without_statistics(rig: Rig) -> None:
    rig.other.execute("""
        insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, created_at, fair)
        select gen_random_uuid(), 't', 'q1', '[]', 0, 0, 'queued', 5, 0, 'k' || n from generate_series(1, 5000) as n""")
    assert rig.buffers("next_in_turn", "generic", ("rota_jobs",), first_due=1) < 300


@pytest.mark.slow
def test_the_finished_jobs_of_a_key_add_only_their_index_pages(rig: Rig) -> None:
    first = "ff000000-0000-0000-0000-000000000000"
    rig.other.execute(f"""
        insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, created_at, fair)
        select gen_random_uuid(), 't', 'q1', '[]', 0, 0, 'queued', 5, 0, 'k' from generate_series(1, 5000);
        delete from rota_jobs where id < '{first}'""")
    assert rig.buffers("next_in_turn", "generic", ("rota_jobs",), since_id=first, job_id=first) < 300


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.slow
def test_permits_pass_to_the_first_held_jobs_whatever_other_processes_change(rig: Rig, seed: int) -> None:
    chance = random.Random(seed)
    caller = rig.connect()
    first = "select id::text from rota_jobs where state = 'held' order by priority desc, due, id limit %s"
    running = rig.admit(3, jobs=60)
    for _ in range(20):
        for _ in range(chance.randrange(4)):
            rig.hold(
                chance.randrange(-1, 2), chance.choice(["5", NOW]), chance.choice(QUEUES[:2]), chance.choice([None, caller])
            )
        change = chance.choice(["priority = priority + 1", "due = due / 2", "queue = 'q2'"])
        rig.other.execute(f"update rota_jobs set {change} where get_byte(uuid_send(id), 15) % 7 = {chance.randrange(7)}")
        for step in chance.sample([caller.commit, rig.survey, rig.survey], chance.randrange(3)):
            step()
        chance.shuffle(running)
        ended = [running.pop() for _ in range(chance.randrange(1, 3))]
        expected = [id for (id,) in rig.other.execute(first, (len(ended),))]
        if chance.randrange(2):
            started = rig.hand_over(ended, 3)
        else:
            rig.store.finish(rig.worker, [Completion(job.id, job.claim, Succeeded(), permits=((MAIL, ""),)) for job in ended])
            started = rig.admit(3)
        assert [job.id for job in started] == expected
        running += started
    assert (MAIL, "") in rig.database._ranges._survey.held


@pytest.mark.slow
def test_the_permits_of_an_earlier_release_count_and_its_deletions_hide_none(rig: Rig) -> None:
    [theirs] = rig.admit(1, jobs=1)
    rig.other.execute("update rota_places set number = null, oldest = null")
    [slow] = rig.admit(2, jobs=10)
    [quick] = rig.admit(3, jobs=1)
    for _ in range(3):
        [quick] = rig.hand_over([quick], 3)
    rig.store.finish(rig.worker, [Completion(quick.id, quick.claim, Succeeded(), permits=((MAIL, ""),))])
    rig.other.execute("delete from rota_places where not jobs ?| %s", ([theirs.id, slow.id],))
    assert len(rig.admit(3)) == 1


@pytest.mark.slow
def test_a_partition_is_rechecked_while_it_holds_a_job_that_the_survey_missed(rig: Rig) -> None:
    """As after a crash that undoes a handover."""
    running = rig.hand_over(rig.admit(1, jobs=3), 1)
    rig.survey()
    rig.database._ranges._survey.params["server"] = "before the crash"
    rig.other.execute("set session_replication_role = replica; update rota_jobs set due = 0 where state = 'held'")
    assert rig.hand_over(running, 1) + rig.admit(1) == []
    assert rig.other.execute("select look_at is not null from rota_rooms").fetchall() == [(True,)]


@pytest.mark.slow
def test_a_partition_with_too_many_ranges_still_admits_its_held_jobs_in_order(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ranges, "_MAX_HELD_RANGES", 2)
    running = rig.hand_over(rig.admit(1, jobs=3), 1)
    held = [rig.hold(priority=-n) for n in range(1, 4)]
    rig.survey()
    assert [job.id for job in rig.hand_over(running, 10)][1:] == held


@pytest.mark.slow
def test_a_pruning_batch_resumes_where_the_previous_full_batch_ended(rig: Rig) -> None:
    finish = """
        insert into rota_history (id, task, queue, state, priority, due, created_at, claim, excused, max_attempts, args,
                                  key_waiting, finished_at)
        select lpad(n::text, 32, '0')::uuid, 't', 'q', 'succeeded', 0, 0, 0, 1, 0, 1, repeat('x', 1000), false, n
        from generate_series(%s::bigint, %s) as n"""
    rig.other.execute(finish, (1, 3000))
    rig.other.execute("delete from rota_history where finished_at <= 2990")
    database, pages = rig.database, []
    transaction = database.transaction

    def counted(func: Any, **options: Any) -> Any:
        def batch(run: Any) -> Any:
            before = run("pages", {})
            result = func(run)
            pages.append(run("pages", {})[0][0] - before[0][0])
            return result

        return transaction(batch, **options)

    [(oid,)] = rig.other.execute("select 'rota_history'::regclass::oid")
    database._queries._cache["pages"] = Query("pages", f"select pg_stat_get_xact_blocks_fetched({oid})", str)
    database.transaction = counted
    assert [rig.store.prune({State.SUCCEEDED: 0}, 4)[State.SUCCEEDED] for _ in range(2)] == [4, 4]
    assert pages[1] < 100 < 400 < pages[0]
    rig.other.execute(finish, (1, 1))  # committed late
    assert rig.store.prune({State.SUCCEEDED: 0}, 4) == {State.SUCCEEDED: 3}


@pytest.mark.slow
def test_old_heartbeats_add_no_reads_to_an_enqueue(rig: Rig) -> None:
    rig.store.open_channel().close()
    rig.store.set_idle(rig.worker, True)
    rig.other.execute("do $$ begin for n in 1..1000 loop update rota_workers set lease_until = n; end loop; end $$")
    rig.store.heartbeat(rig.worker, [])
    assert max(rig.buffers(query, "generic", tables=["rota_workers"]) for query in ("insert_one", "insert", "notify")) < 20
    caller = rig.connect()
    caller.execute("select rota_enqueue('t')")
    [(reads,)] = caller.execute("select pg_stat_get_xact_blocks_fetched('rota_workers'::regclass)")
    assert reads < 5


@pytest.mark.slow
def test_a_job_that_is_committed_late_is_found(rig: Rig) -> None:
    caller = rig.connect()
    late = rig.add(due="0", on=caller)
    for _ in range(2):
        on_time = rig.add()
        rig.survey()
        assert rig.claim() == [on_time]
    caller.commit()
    assert rig.claim() == [late]


@pytest.mark.slow
def test_a_job_of_a_prepared_transaction_is_found(rig: Rig) -> None:
    caller = rig.connect()
    caller.tpc_begin("late")
    with caller.transaction():  # a savepoint has a transaction id of its own
        late = rig.add(due="0", on=caller)
    caller.tpc_prepare()
    rig.survey()
    caller.tpc_commit()
    assert rig.claim() == [late]


@pytest.mark.slow
def test_new_priorities_and_queues_are_found_in_order(rig: Rig) -> None:
    surveyed = rig.add()
    rig.survey()
    lower, higher, earlier = rig.add(priority=-7), rig.add("q1", priority=7), rig.add(due="0")
    rig.add("new")
    assert sorted(rig.store.queues()) == ["new", "q0", "q1"]
    assert [rig.claim(1) for _ in range(5)] == [[higher], [earlier], [surveyed], [lower], []]


@pytest.mark.slow
def test_a_claim_that_is_rolled_back_hides_no_job(rig: Rig) -> None:
    job = rig.add()
    rival = rig.connect()
    rival.execute("update rota_jobs set worker = 'rival'")
    rig.survey()
    assert rig.claim() == []
    rival.rollback()
    assert rig.claim() == [job]


def test_scheduled_and_expiring_jobs_that_are_committed_late_are_found(rig: Rig) -> None:
    rig.store.insert([new(delay=3600 * SECOND, expires=SECOND)])
    caller = rig.connect()
    due = rig.add(due="0", state="scheduled", on=caller)
    caller.execute("update rota_jobs set expires_at = 1 where id = %s", (rig.add(on=caller),))
    rig.survey()
    assert rig.store.promote(10).next_in > 3000 * SECOND
    caller.commit()
    promoted = rig.store.promote(10)
    assert (promoted.count, promoted.expired, rig.claim()) == (1, 1, [due])


@pytest.mark.parametrize("surveys_after", [0, 2])
@pytest.mark.slow
def test_the_follower_of_a_parent_that_ends_late_is_released(rig: Rig, surveys_after: int) -> None:
    parent = new(queue="q0")
    follower = new(queue="q0", after=(Dependency(parent.id, strict=False),))
    rig.store.insert([parent, follower])
    rig.store.promote(10)
    caller = rig.connect()
    caller.execute("delete from rota_jobs where id = %s", (parent.id,))
    rig.survey()
    assert rig.store.promote(10).settled == 0
    caller.commit()
    for _ in range(surveys_after):
        rig.survey()
    assert (rig.store.promote(10).settled, rig.claim()) == (1, [follower.id])


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.slow
def test_claims_take_the_first_jobs_whatever_other_processes_change(rig: Rig, seed: int) -> None:
    """The changes are those of releases, rescues, promotions, limits and edits, and send no notification."""
    chance = random.Random(seed)
    caller = rig.connect()
    changes = ["state = 'queued', worker = null", "state = 'held'", "priority = priority + 1", "due = due / 2", "queue = 'q2'"]
    first = "select id::text from rota_jobs where state = 'queued' and worker is null order by priority desc, due, id limit %s"
    for _ in range(60):
        for _ in range(chance.randrange(6)):
            due = chance.choice(["5", "7", str(chance.randrange(10**15)), NOW])
            rig.add(chance.choice(QUEUES), chance.randrange(2), due, on=chance.choice([None, caller]))
        rig.other.execute(
            f"update rota_jobs set {chance.choice(changes)} where get_byte(uuid_send(id), 0) % 7 = {chance.randrange(7)}"
        )
        for step in chance.sample([caller.commit, rig.survey, rig.survey], chance.randrange(3)):
            step()
        limit = chance.randrange(1, 4)
        expected = [id for (id,) in rig.other.execute(first, (limit,))]
        assert rig.claim(limit) == expected


@pytest.mark.slow
def test_a_store_with_too_many_ranges_claims_without_ranges(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ranges, "_MAX_RANGES", 2)
    jobs = [rig.add(priority=-n) for n in range(5)]
    assert not rig.survey()
    rig.database._ranges._drop()
    assert not rig.survey()
    assert rig.claim() == jobs


@pytest.mark.slow
def test_ranges_are_dropped_when_the_snapshot_ends(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ranges, "_CHECK_INTERVAL", 0.01)
    found = rig.database._ranges = ranges.Ranges(rig.database.read)
    eventually(rig.survey)
    rig.holder.rollback()
    eventually(lambda: not rig.survey())
    assert found.adapt([("queues", {})]) == [("queues", {})]


@pytest.mark.slow
def test_checks_are_rarer_with_more_connections_until_a_snapshot_is_found(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ranges, "_CHECK_INTERVAL", 0)
    monkeypatch.setattr(ranges, "_CONNECTIONS_PER_CALL", 1)
    checks = []

    def read(query: str, params: Any) -> Any:
        rows = rig.database.read(query, params)
        if query == "horizon":
            checks.extend(rows)
        return rows

    found = ranges.Ranges(read)
    rig.other.execute("select pg_current_xact_id()")  # the snapshot is now older than the first check
    found.update()
    [(held, _, _, connections)] = checks
    assert not held
    assert connections > 2
    for _ in range(connections - 1):
        found.update()
    assert len(checks) == 1
    found.update()
    found.update()
    assert [held for held, *_ in checks] == [False, True, True]


@pytest.mark.parametrize("pooler", [False, True])
@pytest.mark.slow
def test_a_worker_finds_a_late_job_without_a_notification(rig: Rig, pooler: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ranges, "_CHECK_INTERVAL", 0.05)
    caller = rig.connect()
    ran = threading.Event()
    surveyed = threading.Event()
    rig.add("unheard of", due="0", on=caller)
    renew = ranges.Ranges._renew
    monkeypatch.setattr(ranges.Ranges, "_renew", lambda *args: (renew(*args), surveyed.set()))
    with Rota(f"{rig.url}&pooler={pooler}") as app:
        app.task(name="t")(lambda: ran.set())
        with working(app, poll=0.05):
            eventually(lambda: rig.other.execute("select pg_current_xact_id()") and surveyed.is_set())
            caller.commit()
            assert ran.wait(30)


@pytest.mark.slow
def test_a_job_whose_claim_a_crash_undid_is_found() -> None:
    with closing(PostgresServer(wal_writer_delay="10s")) as server:
        server.start()
        with pinned(server) as rig:
            job = rig.add()
            assert rig.claim() == [job]
            rig.survey()
            server.restart("immediate")
            rig.other = rig.connect(autocommit=True)
            # In case the claim reached the disk. Like the crash, this leaves no trace in the job's transaction id.
            rig.other.execute("update rota_jobs set worker = null")
            rig.survey()
            assert rig.claim() == [job]


@pytest.mark.slow
def test_ranges_are_joined_across_the_narrowest_gaps() -> None:
    found = [Range("q", priority=0, due=due, id="id", last_due=due + 1) for due in (0, 10, 1000, 1010, 2000, 3000)]
    other = Range("q", priority=1, due=5, id="id", last_due=5)
    assert [(each.due, each.last_due) for each in coalesce([other, *reversed(found)])] == [
        (0, 11),
        (1000, 1011),
        (2000, 2001),
        (3000, 3001),
        (5, 5),
    ]
