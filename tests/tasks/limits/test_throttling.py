"""`Snooze` with `limit` starts a cooldown without using an attempt, and the health check sees it."""

from collections.abc import Iterator

import pytest

from rota import Limit, Rota, Snooze, current_job
from rota.testing import Clock, drain_through
from rota.worker import Worker
from support.app_helpers import states


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url, clock=Clock()) as app:
        yield app


def refuse(delay: float) -> None:
    raise Snooze(delay, limit=True)


def throttled(app: Rota) -> list[str]:
    return [problem.severity for problem in app.check(jobs=True) if problem.name == "throttled"]


def test_a_throttled_backlog_uses_no_attempts_and_is_reported_until_a_success(app: Rota) -> None:
    delays = [300] * 4

    @app.task(rate="10/s", max_attempts=1)
    def send() -> None:
        if delays:
            current_job().step("call", lambda: refuse(delays.pop()))

    jobs = send.enqueue_many([()] * 5)
    assert len(drain_through(app, minutes=14)) == 3
    assert throttled(app) == []
    drain_through(app, minutes=2)
    assert throttled(app) == ["critical"]
    drain_through(app, minutes=5)
    assert (set(states(*jobs)), throttled(app)) == ({"succeeded"}, [])


@pytest.mark.parametrize(("delay", "span"), [(300, 500), pytest.param(1, 55, marks=pytest.mark.slow)])
def test_a_job_that_stays_throttled_while_others_succeed_is_a_warning(app: Rota, delay: int, span: int) -> None:
    @app.task(rate=Limit("10/s", key=lambda tenant: tenant))
    def send(tenant: str) -> None:
        if tenant == "blocked":
            refuse(delay)

    job = send.enqueue("blocked")
    for expected in ([], ["warning"]):
        send.enqueue("other")
        drain_through(app, span)
        assert throttled(app) == expected
    job.cancel()
    send.enqueue("other")
    assert throttled(app) == []


def test_a_throttled_batch_stays_whole(app: Rota) -> None:
    sizes = []

    @app.batch(size=4, wait=1, rate="10/s", max_attempts=1)
    def index(numbers: list[int]) -> None:
        sizes.append(len(numbers))
        refuse(30)

    index.enqueue_many([(number,) for number in range(8)])
    drain_through(app, 70)
    assert sizes == [4, 4, 4]


def test_a_snooze_with_an_unknown_limit_logs_a_warning(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    @app.task(name="send", rate="10/s")
    def send() -> None:
        raise Snooze(30, limit="partner")

    send.enqueue_many([()] * 2)
    assert len(drain_through(app, 1)) == 2
    assert "limit='partner' matches no limit: the limits of send are 'rate of send'" in caplog.text


def test_a_slow_connection_is_logged_only_under_a_rate_limit(memory, caplog, monkeypatch) -> None:
    monkeypatch.setattr("rota.tasks.resources.scope._SLOW_OPEN", -1)

    @memory.resource(per="job")
    def connection():
        yield

    memory.task(name="free")(lambda: connection.get()).enqueue()
    memory.task(name="limited", rate="10/s")(lambda: connection.get()).enqueue()
    Worker(memory, burst=True).run()
    [warning] = [message for message in caplog.messages if "may exceed the rate" in message]
    assert "(limited)" in warning
