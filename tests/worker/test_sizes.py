"""What a worker and a running job do beyond the bounds on what they remember, store and log."""

import asyncio
import logging
import sqlite3
import threading
from contextlib import ExitStack, closing
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

from rota import Every, Limit, Rota, RotaError, current_job
from rota._introspection.blocking import nearby
from rota._utils.clock import SECOND
from rota.admin.steps.waits import marks_of
from rota.app.rehearsal import _Thread
from rota.execution.history.recorder import HistoryRecorder
from rota.execution.limits.changes import requeue_held
from rota.execution.stacks import _awaiting
from rota.model import Activity, NewJob, State
from rota.model.history import SeriesRange
from rota.rules.history.rollup import PENDING
from rota.tasks.declaration.names import _notebook_name
from rota.tasks.declaration.stored import _log_shortened
from rota.tasks.steps.children import Children, _fields
from rota.testing import rehearse
from rota.worker.backoff import Backoff
from rota.worker.dispatch.queue_set import QueueSet
from rota.worker.history import UsageMeter
from rota.worker.startup import _unknown_queues
from rota.worker.supervisor.supervisor import Supervisor
from support.app_helpers import admitted, joined
from support.apps import clock, memory
from support.patience import PATIENCE

__all__ = ["clock", "memory"]


def test_a_worker_serves_every_queue_with_jobs_but_remembers_few_empty_ones(memory, monkeypatch):
    monkeypatch.setattr("rota.worker.dispatch.queue_set._MAX_REMEMBERED_QUEUES", 2)
    queues = QueueSet(memory.store, memory.now, clock=lambda: 0.0, queues=None, declared_queues=[])
    jobs = [memory.named("greet").using(queue=queue).enqueue() for queue in "abcd"]
    queues.discover()
    assert sorted(queues.names) == list("abcd")
    for job in jobs[:3]:
        job.cancel()
        queues.discover()
    assert sorted(queues.names) == list("bcd")


def test_the_trend_of_memory_covers_the_whole_life_of_a_worker(monkeypatch):
    monkeypatch.setattr("rota.worker.history._MAX_SAMPLES", 4)
    monkeypatch.setattr("rota.worker.history.tree_usage", lambda: (1_000, 0.0))
    meter = UsageMeter()
    trends = [meter.sample("w", second * SECOND).trend for second in range(33)]
    assert max(map(len, trends)) == 4
    assert [at // SECOND for at, _ in trends[-1]] == [0, 16, 32]


def test_an_outage_whose_errors_all_differ_does_not_flood_the_log(monkeypatch, caplog):
    monkeypatch.setattr("rota.worker.backoff._ALWAYS_LOGGED", 1)
    monkeypatch.setattr("rota.worker.backoff._MAX_REMEMBERED", 2)
    now = [0.0]
    monkeypatch.setattr("rota.worker.backoff.monotonic", lambda: now[0])
    (interrupt := threading.Event()).set()
    backoff = Backoff(interrupt)
    for port, second in enumerate([100, 110, 111, 112, 113, 130]):
        now[0] = second
        backoff.log_and_wait("the store is unavailable", OSError(f"port {port}"))
    assert [message.partition("port ")[2][0] for message in caplog.messages] == ["0", "1", "2", "5"]


def test_the_warning_of_an_unknown_queue_names_ten_known_ones(memory):
    for queue in "abcdefghijk":
        memory.named("greet").using(queue=queue).enqueue()
    [warning] = _unknown_queues(memory, memory.store, ["typo"])
    assert warning.endswith("'i', 'j', and others")


def test_few_warnings_name_the_stored_schedules_that_are_skipped(clock, monkeypatch, caplog):
    monkeypatch.setattr("rota.tasks.schedules.stored._MAX_WARNINGS", 2)
    with Rota("memory://", clock=clock) as app:
        poll = app.task(name="poll")(lambda: None)
        for name in "abc":
            poll.save_schedule(Every("1h", name=name))
        for name in "abc":
            poll.schedule(Every("1d", name=name))
        clock.forward(3_600)
        app.drain()
    assert caplog.text.count("is skipped, because the code declares") == 2


def test_the_count_of_missed_runs_is_bounded_and_the_latest_run_is_enqueued(clock, monkeypatch):
    monkeypatch.setattr("rota.rules.schedules.runs._MAX_MISSED_COUNTED", 3)
    runs = []
    with Rota("memory://", clock=clock) as app:
        app.task(name="poll")(lambda: runs.append(current_job().scheduled_at)).save_schedule("0 * * * *")
        clock.forward(10 * 3_600)
        app.drain()
        assert (runs, app.schedules()[0].missed) == ([clock.now], 3)


def test_the_streams_of_a_job_hold_ten_payloads():
    emitted = []
    with Rota("memory://", max_payload=1_024) as app:

        @app.task(max_attempts=1)
        def chatter() -> None:
            for number in range(20):
                current_job().emit("out", "x" * 900)
                emitted.append(number)

        job = chatter.enqueue()
        app.drain()
        assert (len(emitted), "would exceed 10,240 bytes" in job.refresh().row.reason) == (10, True)


def test_steps_of_more_functions_than_are_cached_keep_their_types(memory, monkeypatch):
    monkeypatch.setattr("rota.execution.steps.values._MAX_CODECS", 2)
    values = []

    def returning(value):
        def step():
            return value

        step.__annotations__["return"] = type(value)
        return step

    given = [b"a", timedelta(1), (1,), "b"]

    @memory.task(retry="0s")
    def workflow() -> None:
        values.append([current_job().step(str(at), returning(value)) for at, value in enumerate(given)])
        assert current_job().attempt > 1

    workflow.enqueue()
    memory.drain()
    assert values == [given, given]


def test_each_failed_item_of_a_large_call_keeps_the_end_of_its_log(memory, monkeypatch):
    monkeypatch.setattr("rota.execution.logs.batch_calls._COPY_BYTES", 3 * 100)

    @memory.batch(size=3, wait=0, max_attempts=1, job_logs="all")
    def index(numbers: list[int]) -> None:
        for line in range(9):
            logging.getLogger("shop").warning("line %d", line)
        raise ValueError

    first, second, _ = (index.enqueue(number) for number in range(3))
    memory.drain()
    assert [line.text for line in second.logs()] == [f"line {line}" for line in range(9)]
    memory.delete(first.id)
    assert [line.text for line in second.logs()] == ["7 lines omitted", "line 7", "line 8"]


def test_an_eager_app_forgets_its_oldest_outcomes(monkeypatch):
    monkeypatch.setattr("rota.execution.eager.workflows._MAX_OUTCOMES", 2)
    ran = []
    with Rota("memory://", eager=True) as app:
        note = app.task(name="note")(lambda number: ran.append(number))
        oldest, _, newest = (note.enqueue(number) for number in range(3))
        note.using(after=newest.id).enqueue(3)
        with pytest.raises(RotaError, match=f"no job {oldest.id} has finished in eager mode"):
            note.using(after=oldest.id).enqueue(4)
    assert ran == [0, 1, 2, 3]


def test_the_warning_of_a_shorter_retention_counts_the_tasks_that_it_does_not_name(monkeypatch, caplog):
    monkeypatch.setattr("rota.tasks.declaration.stored._MAX_LOGGED_TASKS", 2)
    _log_shortened(*({task: {State.FAILED: seconds * SECOND} for task in "abcde"} for seconds in (60, 30)))
    assert "for a, b and 3 more: older jobs will be deleted" in caplog.text


def test_the_oldest_history_is_dropped_while_the_store_takes_none(memory, monkeypatch):
    monkeypatch.setattr("rota.execution.history.recorder._MAX_UNSENT", 2)
    recorder = HistoryRecorder.of(memory.store, True, memory.now, resends=True)
    recorder._unsent = {(minute, "default", "greet"): Activity(succeeded=1) for minute in (2, 1, 3)}
    recorder._sum_up({})
    assert sorted(minute for minute, _, _ in recorder._unsent) == [2, 3]


def test_the_record_of_a_child_is_compared_whole_if_it_has_many_fields(monkeypatch):
    monkeypatch.setattr("rota.tasks.steps.children._MAX_FIELDS", 2)
    assert _fields({"b": 2, "a": 1}) == [{"a": 1}, {"b": 2}]
    assert _fields({"a": 1, "b": 2, "c": 3}) == [{"a": 1, "b": 2, "c": 3}]


def test_pending_history_is_rolled_up_once_there_is_much_of_it(clock, monkeypatch):
    monkeypatch.setattr("rota.execution.history.recorder._MAX_PENDING", 3)
    with Rota("memory://", clock=clock) as app:
        greet = app.task(name="greet")(lambda: None)
        pending = []
        for _ in range(7):
            greet.enqueue()
            app.drain()
            pending.append(len(app.store.read_series([SeriesRange(PENDING)], app.now())[1]))
        assert (max(pending), app.history().total.succeeded) == (2, 7)


def test_the_search_near_a_thread_skips_large_collections_and_ends(monkeypatch):
    monkeypatch.setattr("rota._introspection.blocking._MAX_NEARBY", 3)
    large, deep = [[], [], [], []], [[[[[]]]]]
    assert list(nearby(large)) == [large]
    assert list(nearby(deep)) == [deep, deep[0], deep[0][0]]


def test_a_stack_follows_a_bounded_number_of_tasks_that_await_each_other(monkeypatch):
    monkeypatch.setattr("rota.execution.stacks._MAX_DEPTH", 2)

    async def descend(level, bottom):
        if level < 3:
            return await asyncio.create_task(descend(level + 1, bottom))
        return bottom()

    async def main():
        top = asyncio.create_task(descend(0, lambda: [frame.f_locals["level"] for frame in _awaiting(top)]))
        return await top

    assert asyncio.run(main()) == [0, 1]


def test_a_rehearsal_gives_up_on_a_task_whose_jobs_hang(memory, monkeypatch):
    monkeypatch.setattr("rota.app.rehearsal._MAX_HANGS", 1)
    monkeypatch.setattr("rota.app.rehearsal._TIME_LIMIT", 0)
    monkeypatch.setattr("rota.app.rehearsal._GRACE", 0)
    began = threading.Event()
    go_on = threading.Event()
    threads = []
    result = _Thread.result
    monkeypatch.setattr(_Thread, "result", lambda thread, timeout: began.wait(PATIENCE) and result(thread, timeout))

    @memory.task
    def ask() -> None:
        if not go_on.is_set():
            threads.append(threading.current_thread())
            began.set()
            go_on.wait(PATIENCE)
        current_job().receive("answer")

    go_on.set()
    ask.enqueue_many([()] * 2)
    memory.drain()
    go_on.clear()
    first, second = (job.reason for job in rehearse(memory))
    go_on.set()
    for thread in threads:
        thread.join(PATIENCE)
    assert first.startswith("its replay hung")
    assert (second.startswith("it was not replayed"), len(threads)) == (True, 1)


def test_the_warning_of_many_unread_messages_gives_a_lower_bound(memory, monkeypatch):
    for module in ("rules.messages", "execution.steps.leftovers", "tasks.steps.saved"):
        monkeypatch.setattr(f"rota.{module}.MAX_COUNTED", 2)
    job = memory.task(name="cart")(lambda: current_job().receive_next("item")).enqueue()
    for number in range(5):
        job.post("item", number)
    memory.drain()
    assert marks_of(memory.store, job.refresh().row).warnings == ["it ended with unread messages: 2 of 'item', or more"]


def test_a_gather_records_no_field_names_if_they_are_too_many_for_those_of_types(monkeypatch):
    monkeypatch.setattr("rota.tasks.steps.children._MAX_NAMES_LENGTH", 6)
    jobs = [NewJob("", "part", "default", args) for args in ('{"b":{"a":1}}', '{"b":{"c":1}}', '{"b":{"d":1}}')]
    assert [Children.fields(None, jobs[:count]) for count in (2, 3)] == [["a", "b", "c"], []]


def test_a_flush_of_the_history_is_due_early_when_many_attempts_are_buffered(memory, monkeypatch):
    monkeypatch.setattr("rota.execution.history.recorder._MAX_BUFFERED", 2)
    ended, due = HistoryRecorder.ended, []

    def watched(recorder, *args):
        ended(recorder, *args)
        due.append(recorder.due.is_set())

    monkeypatch.setattr(HistoryRecorder, "ended", watched)
    memory.task(name="greet")(lambda: None).enqueue_many([()] * 2)
    memory.drain()
    assert (due, memory.history().total.succeeded) == ([False, True], 2)


def test_notebooks_whose_long_names_start_alike_get_different_short_names():
    first, second = (_notebook_name(SimpleNamespace(__vsc_ipynb_file__=f"{'n' * 50}{end}.ipynb")) for end in "ab")
    assert (first.rpartition("_")[0], len(second), first != second) == ("n" * 40, 49, True)


@pytest.mark.parametrize(("later_steps", "is_logged"), [(1, True), (2, False)])
def test_a_late_write_is_noticed_only_in_the_latest_transactions_of_a_job(memory, monkeypatch, caplog, later_steps, is_logged):
    monkeypatch.setattr("rota.tasks.resources.scope._MAX_COMMITTED", 2)
    connections = []

    @memory.transaction
    def db():
        connections.append(connection := stack.enter_context(closing(sqlite3.connect(":memory:", check_same_thread=False))))
        connection.execute("create table notes (number integer)")
        yield connection
        connection.commit()

    @memory.task
    def pay() -> None:
        for number in range(1 + later_steps):
            current_job().step(str(number), lambda: bool(db.get()))
        connections[0].execute("insert into notes values (1)")

    with ExitStack() as stack:
        job = pay.enqueue()
        memory.drain()
    assert (job.refresh().status, "after its commit" in caplog.text) == ("succeeded", is_logged)


def test_a_reload_names_three_of_the_changed_files(caplog):
    caplog.set_level(logging.INFO, "rota")
    idle = SimpleNamespace(_signals=0, _slots=[], _leaving=set(), _reloaded=lambda: None)
    for names in ("abc", "abcd"):
        Supervisor._reload(idle, [Path(name) for name in names])
    assert [message.partition(" changed")[0] for message in caplog.messages] == ["a, b, c", "a, b, c and others"]


def test_jobs_that_a_removed_limit_holds_are_requeued_in_bounded_rounds(memory, monkeypatch):
    monkeypatch.setattr("rota.execution.limits.changes._MAX_ROUNDS", 1)
    monkeypatch.setattr("rota.stores.sql.limits.usage.PARTITION_BATCH", 1)
    monkeypatch.setattr("rota.stores.sql.limits.admit.MAX_STEPS", 1)
    sync = memory.task(name="sync", concurrency=Limit(1, key=lambda shop: shop))(lambda shop: None)
    sync.enqueue_many([(shop,) for shop in "aabbcc"])
    admitted(memory, slots=6)
    worker = joined(memory, tasks=["sync"])
    held = []
    for _ in range(3):
        held.append(len(memory.jobs(status="held")))
        requeue_held(memory.store, worker, None)
    assert held == [3, 1, 0]
