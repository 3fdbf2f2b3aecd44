"""The pause of all queues, and the warnings about a pause that may not do what was meant."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rota import Rota
from rota.metrics import Collector
from support.app_helpers import states
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.slow


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url) as app:
        yield app


@pytest.mark.all_stores
@pytest.mark.parametrize("limit", [None, 5])
def test_no_worker_claims_from_an_old_or_a_new_queue_until_the_resume(app: Rota, limit: int | None) -> None:
    task = app.task(lambda: None, name="task", concurrency=limit)
    with working(app, poll=600):
        task.enqueue().wait(PATIENCE)
        app.pause("*")
        jobs = [task.enqueue(), task.using(queue="new").enqueue()]
        with working(app, burst=True) as burst:
            assert burst.wait(PATIENCE)
        assert (app.drain(), states(*jobs)) == ([], ["queued"] * 2)
        assert app.resume("*")
        eventually(lambda: states(*jobs) == ["succeeded"] * 2)


def test_every_queue_is_shown_as_paused_and_keeps_its_own_pause(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    jobs = [app.named("task").using(queue=queue).enqueue() for queue in ("a", "b")]
    app.pause("a")
    app.pause("*", by="Ada")
    assert [(each.name, each.paused) for each in app.queues()] == [("a", True), ("b", True)]
    assert "Every queue has been paused by Ada" in str(jobs[1].explain())
    assert "rota queues resume '*'" in str(jobs[1].explain())
    [paused] = [each for each in Collector(app).collect() if each.name == "rota_queue_paused"]
    assert {each.labels["queue"]: each.value for each in paused.samples} == {"a": 1, "b": 1}
    assert (caplog.messages, app.resume("b")) == ([], False)
    assert caplog.messages == ["queue 'b' stays paused, because every queue is: end that pause with rota queues resume '*'"]
    app.resume("*")
    assert [(each.paused, each.resumed_at is not None) for each in app.queues()] == [(True, True), (False, True)]


def test_a_pause_of_the_name_that_an_earlier_release_stored_still_has_no_effect(app: Rota) -> None:
    app.store.pause("*")
    app.task(lambda: None, name="task").enqueue()
    assert (len(app.drain()), app.resume("*"), app.store.pauses()) == (1, True, [])


def test_the_app_warns_of_unknown_names(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    task = app.task(lambda: None, name="send", queue="mail")
    app.pause("mail"), app.pause_task(task), app.pause("*")
    assert caplog.messages == []
    app.pause("mial"), app.pause_task("sends"), app.pause_task("*"), app.pause("*")
    expected = ("known queues: mail", "did you mean", "pause the queue '*'")
    assert [part in message for part, message in zip(expected, caplog.messages, strict=True)] == [True] * 3
