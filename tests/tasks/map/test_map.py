"""`Task.map` with a real worker."""

import asyncio
import csv
import gc
import itertools
import sqlite3
import threading
import time
from contextlib import closing
from decimal import Decimal

import pytest

from rota import ArgumentsError, ConfigError, JobFailed, JobNotFound, Rota, StoreUnavailable, WaitTimeout, current_job
from support.workers import eventually, working


@pytest.fixture
def app(store_url):
    with Rota(store_url) as app:
        yield app


@pytest.fixture
def go():
    event = threading.Event()
    yield event
    event.set()


def inverse_of(app):
    @app.task(keep_result=True, max_attempts=1)
    def inverse(number: int) -> float:
        return 1 / number

    return inverse


@pytest.mark.all_stores
@pytest.mark.slow
def test_results_keep_their_order_across_windows_and_are_read_in_bulk(app, monkeypatch):
    inverse = inverse_of(app)
    reads = []
    rows = app._core.client.stored_rows
    monkeypatch.setattr(app._core.client, "stored_rows", lambda ids, **options: reads.append(len(ids)) or rows(ids, **options))
    with working(app):
        assert list(inverse.map(range(1, 251), buffersize=100)) == [1 / number for number in range(1, 251)]
    assert max(reads) == 100


def test_an_endless_iterable_is_read_only_a_window_ahead(app):
    inverse = inverse_of(app)
    numbers = itertools.count(1)
    with working(app):
        results = inverse.map(numbers, buffersize=8)
        assert list(itertools.islice(results, 20))[-1] == 1 / 20
        results.close()
    assert next(numbers) <= 20 + 8 + 1


def test_a_slow_job_holds_up_only_ordered_results(app, go):
    @app.task(keep_result=True)
    def echo(number: int) -> int:
        if not number:
            go.wait(60)
        return number

    with working(app):
        results = echo.map(range(3), ordered=False)
        assert {next(results), next(results)} == {1, 2}
        with pytest.raises(WaitTimeout):
            next(echo.map([0, 1], timeout=0.2))
        go.set()
        assert list(results) == [0]


def test_errors_are_raised_or_yielded_at_their_position(app):
    inverse = inverse_of(app)
    with working(app):
        one, failed, invalid, half = inverse.map([1, 0, [], 2], return_exceptions=True)
        assert (one, type(failed), type(invalid), half) == (1, JobFailed, ArgumentsError, 0.5)
        results = inverse.map([1, 0, 2])
        assert next(results) == 1
        with pytest.raises(JobFailed, match=r"^item 2: .*division by zero"):
            next(results)


def test_a_deleted_job_gives_an_error_instead_of_a_hang(app):
    threading.Thread(target=lambda: [job.delete() for job in eventually(app.jobs)]).start()
    assert [type(each) for each in inverse_of(app).map([1, 2], return_exceptions=True)] == [JobNotFound] * 2


def test_ctrl_c_cancels_what_has_not_started(app, go, monkeypatch):
    started = threading.Event()

    @app.task(concurrency=1)
    def slow(number: int) -> None:
        started.set()
        go.wait(60)

    def interrupt(_):
        started.wait()
        raise KeyboardInterrupt

    monkeypatch.setattr("rota.tasks.map.run.time", type("Time", (), {"sleep": interrupt}))
    with working(app):
        with pytest.raises(KeyboardInterrupt):
            list(slow.map(range(3)))
        go.set()
        eventually(lambda: sorted(job.status for job in app.jobs()) == ["cancelled", "cancelled", "succeeded"])


def test_amap_takes_an_async_iterable_and_cancels_its_jobs_with_its_task(app):
    inverse = inverse_of(app)

    async def numbers():
        for number in (1, 2, 4):
            yield number

    async def collect():
        return [each async for each in inverse.amap(numbers(), buffersize=2)]

    async def cancelled():
        task = asyncio.create_task(collect())
        await asyncio.to_thread(eventually, app.jobs)
        task.cancel()
        await asyncio.wait([task])

    asyncio.run(cancelled())
    assert [job.status for job in app.jobs()] == ["cancelled"] * 2
    with working(app):
        assert asyncio.run(collect()) == [1, 0.5, 0.25]


def test_the_signature_decides_what_a_dict_is():
    with Rota("memory://", eager=True) as app:

        @app.task(keep_result=True)
        def by_name(name: str, title: str = "") -> str:
            return title + name

        @app.task(keep_result=True)
        def whole(name: dict[str, str]) -> str:
            return str(name)

        @app.task(keep_result=True)
        def unclear(name, title=""):
            return name

        row = {"name": "Ada"}
        assert [*by_name.map([row]), *whole.map([row]), *unclear.map([{"x": 1}])] == ["Ada", str(row), {"x": 1}]
        with pytest.raises(ArgumentsError, match="annotate name"):
            next(unclear.map([{"title": "Dr"}]))
        assert list(unclear.map([row | {"title": "Dr"}])) == ["Ada"]


def test_the_rows_of_a_dict_reader_are_typed_by_the_signature():
    with Rota("memory://", eager=True) as app:

        @app.task(keep_result=True)
        def bill(postcode: str, price: Decimal, count: int = 1, note: str = "none") -> str:
            return f"{postcode} {price * count} {note!r}"

        def rows(*lines):
            return csv.DictReader(["postcode,price,count,note", *lines])

        assert list(bill.map(rows("01234,19.90,2,", "7,1,,x"))) == ["01234 39.80 ''", "7 1 'x'"]
        assert bill.enqueue_many(rows("01234,19.90,2,"))[0].result() == "01234 39.80 ''"
        with pytest.raises(ArgumentsError, match=r"^call 1: price: '1,234'"):
            bill.enqueue_many(rows('1,"1,234",1,'))


def test_gather_takes_no_dicts(app):
    inverse = inverse_of(app)
    job = app.task(name="all", max_attempts=1)(lambda: current_job().gather("each", inverse, [{"number": 1}])).enqueue()
    app.drain()
    assert "takes a tuple" in job.refresh().reason


def test_map_refuses_a_task_without_results_or_with_a_unique_key(app):
    with pytest.raises(ConfigError, match="keep_result"):
        app.task(name="unkept")(lambda number: number).map([1])
    with pytest.raises(ConfigError, match="omit key"):
        inverse_of(app).using(key="one").map([1, 2])


@pytest.mark.slow
def test_a_map_that_is_dropped_or_has_no_worker_logs_a_warning(app, caplog, monkeypatch):
    inverse = inverse_of(app)
    unused = inverse.map([1])
    del unused
    gc.collect()
    assert ("never iterated" in caplog.text, app.jobs()) == (True, [])
    monkeypatch.setattr("rota.tasks.map.run._EXPLAIN_AFTER", 0)
    with pytest.raises(WaitTimeout):
        next(inverse.map([1], timeout=0))
    assert "no result yet" in caplog.text


def test_progress_ends_with_the_counts(capsys):
    with Rota("memory://", eager=True) as app:
        list(inverse_of(app).map(iter([1, 0, 2]), progress=True, return_exceptions=True))
    assert capsys.readouterr().err.endswith("inverse: 3 of 3 done, 1 failed\n")


@pytest.mark.parametrize("is_async", [False, True])
def test_an_iterable_may_reuse_its_row_and_its_error_follows_the_earlier_results(is_async):
    results = []

    def rows():
        row = {}
        for row["number"] in (1, 2, 4):
            yield row
        raise OSError("the source broke")

    async def collect(task):
        async for each in task.amap(rows()):
            results.append(each)  # noqa: PERF401 - keeps the results before the error

    with Rota("memory://", eager=True) as app, pytest.raises(OSError, match="the source broke"):
        asyncio.run(collect(inverse_of(app))) if is_async else results.extend(inverse_of(app).map(rows()))
    assert results == [1, 0.5, 0.25]


def test_a_slow_iterable_is_not_read_a_whole_window_ahead(monkeypatch):
    monkeypatch.setattr("rota.tasks.map.run._MAX_READ_TIME", 0)
    numbers = itertools.count(1)
    with Rota("memory://", eager=True) as app:
        assert (next(inverse_of(app).map(numbers)), next(numbers)) == (1, 2)


@pytest.mark.all_stores
def test_an_insert_whose_reply_is_lost_is_repeated_and_adds_no_job(app, monkeypatch):
    inverse = inverse_of(app)
    enqueue = app._core.client.enqueue
    calls = itertools.count()
    sent = set()

    def lose_second_reply(new, *args):
        assert all(job.resent for job in new if job.id in sent)
        sent.update(job.id for job in new)
        jobs = enqueue(new, *args)
        if next(calls) == 1:
            eventually(lambda: all(job.refresh().status == "succeeded" for job in jobs))
            raise StoreUnavailable("connection lost")
        return jobs

    monkeypatch.setattr(app._core.client, "enqueue", lose_second_reply)
    monkeypatch.setattr("rota.tasks.map.run.monotonic", lambda: time.monotonic() + 1e9)  # the uptime is not the outage
    with working(app):
        assert list(inverse.map(range(1, 7), buffersize=2)) == [1 / number for number in range(1, 7)]
    assert [job.status for job in app.jobs()] == ["succeeded"] * 6
    assert next(calls) > 1, "no reply was lost"


def test_a_together_block_is_refused_even_if_it_opens_later(app):
    results = inverse_of(app).map([1], timeout=0)
    with app.together(), pytest.raises(ConfigError, match="never end"):
        next(results)
    assert app.jobs() == []


def test_an_unknown_table_is_refused_because_it_iterates_over_its_columns(app):
    frame = type("DataFrame", (list,), {"columns": (), "to_dict": dict})()
    with pytest.raises(ConfigError, match="records"):
        inverse_of(app).map(frame)


def test_a_connection_scope_is_refused(jobs_db):
    with Rota(f"sqlite:///{jobs_db}") as app, closing(sqlite3.connect(jobs_db)) as connection:
        inverse = inverse_of(app)
        with app.within(connection), pytest.raises(ConfigError, match="never end"):
            inverse.map([1])


def test_an_insert_is_not_repeated_once_its_jobs_may_have_been_deleted(store_url, monkeypatch):
    def unavailable(*args):
        raise StoreUnavailable("connection lost")

    with Rota(store_url, keep_failed=0.1) as app:
        inverse = inverse_of(app)
        with working(app):
            results = inverse.map([1, 2], buffersize=1, timeout=60)
            assert next(results) == 1
        monkeypatch.setattr(app._core.client, "enqueue", unavailable)
        with pytest.raises(StoreUnavailable, match="longer than it keeps jobs"):
            next(results)


def stuck_at_zero(app, ran):
    @app.task(name="stuck", keep_result=True, retry=3600)
    def stuck(number: int) -> float:
        ran.append(number)
        return 1 / number

    return stuck


def test_other_items_continue_while_one_awaits_a_retry_and_the_log_names_it(app, caplog, capsys, monkeypatch):
    monkeypatch.setattr("rota.tasks.map.run._EXPLAIN_AFTER", 0)
    monkeypatch.setattr("rota.tasks.map.run._MAX_WINDOWS", 5)
    monkeypatch.setattr("rota._utils.progress_bar._LINE_INTERVAL", 0)
    ran = []
    numbers = itertools.count()
    results = []
    mapped = stuck_at_zero(app, ran).map(numbers, buffersize=4, progress=True, return_exceptions=True)
    thread = threading.Thread(target=lambda: results.extend(itertools.islice(mapped, 3)), daemon=True)
    with working(app):
        thread.start()
        eventually(lambda: len(ran) >= 20)
        assert (sorted(ran), results) == (list(range(20)), [])
        [waiting] = [job for job in app.jobs() if job.to_dict()["kwargs"] == {"number": 0}]
        waiting.cancel()
        thread.join()
        mapped.close()
    assert (type(results[0]), results[1:]) == (JobFailed, [1, 0.5])
    assert caplog.text.count(f"stuck.map waits for item 1 (job {waiting.id})") == 1
    assert "; item 1 awaits attempt 2 of" in capsys.readouterr().err


def test_other_items_go_on_behind_a_slow_job(app, go, monkeypatch):
    monkeypatch.setattr("rota.tasks.map.run._SLOW_AFTER", 0)

    @app.task(keep_result=True)
    def echo(number: int) -> bool:
        if number == 5:
            go.set()
        return bool(number) or go.wait(30)

    with working(app):
        assert list(echo.map(range(6), buffersize=2)) == [True] * 6


def test_nothing_is_read_beyond_an_item_that_will_raise():
    numbers = iter([1, [], 2, 4])
    with Rota("memory://", eager=True) as app, pytest.raises(ArgumentsError, match="item 2"):
        list(inverse_of(app).map(numbers))
    assert list(numbers) == [2, 4]


@pytest.mark.parametrize("is_async", [False, True])
def test_an_item_is_enqueued_while_the_source_waits_for_the_next(app, is_async):
    def numbers():
        yield 1
        eventually(app.jobs)
        yield 2

    async def collect(task):
        return [each async for each in task.amap(numbers())]

    inverse = inverse_of(app)
    with working(app):
        assert (asyncio.run(collect(inverse)) if is_async else list(inverse.map(numbers()))) == [1, 0.5]
    assert len(app.jobs()) == 2


@pytest.mark.parametrize("is_async", [False, True])
def test_a_break_in_a_with_block_cancels_the_other_jobs(app, is_async):
    stuck = stuck_at_zero(app, [])

    def first():
        with stuck.map([0, 2], ordered=False) as results:
            pairs = results.with_items()
            pair = next(pairs)
            eventually(lambda: app.jobs(status="scheduled"))
        return pair, pairs

    async def afirst():
        async with stuck.amap([0, 2], ordered=False) as results:
            pairs = results.with_items()
            pair = await anext(pairs)
            eventually(lambda: app.jobs(status="scheduled"))
        assert app.jobs(status="cancelled")
        return pair, pairs

    with working(app):
        pair, _ = asyncio.run(afirst()) if is_async else first()
        assert (pair, sorted(job.status for job in app.jobs())) == ((2, 0.5), ["cancelled", "succeeded"])


def test_a_task_without_a_result_reports_its_failure_and_a_late_result_is_no_timeout(app, caplog):
    @app.task(max_attempts=1)
    def check(number: int) -> None:
        assert number

    results = check.map([0, 1, 2], buffersize=2, return_exceptions=True)
    with working(app):
        assert [type(each) for each in results] == [JobFailed, type(None), type(None)]
    results = check.map([[], 1], timeout=0, return_exceptions=True)
    assert type(next(results)) is ArgumentsError
    with pytest.raises(WaitTimeout):
        next(results)
    del results
    gc.collect()
    assert ("never iterated" in caplog.text, [each for each in threading.enumerate() if each.name == "rota-map"]) == (False, [])


def test_map_reads_no_further_than_its_buffer_until_a_job_counts_as_slow(app, go, monkeypatch):
    monkeypatch.setattr("rota.tasks.map.run._SLOW_AFTER", 3600)
    wait = app.task(name="wait", keep_result=True)(lambda number: number or go.wait(60))
    numbers = itertools.count()
    with working(app):
        with pytest.raises(WaitTimeout):
            next(wait.map(numbers, buffersize=2, timeout=0.3))
        go.set()
    assert next(numbers) <= 2
