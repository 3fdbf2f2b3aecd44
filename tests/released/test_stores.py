"""A store of each kind that the first release wrote opens whole, and its jobs run."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.shop import Shop, wait_until
from rota import State
from rota.mail import read_folder


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def kind(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture
def ids(kind: str) -> dict[str, str]:
    return recorded(f"{kind}-contents")["ids"]


@pytest.fixture
def shop(kind: str, request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Shop]:
    with loaded(kind, request, tmp_path) as url:
        shop = Shop(url, tmp_path / "outbox")
        with shop.app:
            yield shop


@pytest.mark.slow(unless="sqlite|redis")
def test_the_store_opens_whole_with_its_keys_pauses_and_overrides(shop: Shop, kind: str, ids: dict[str, str]) -> None:
    assert {shop.app.get(id).status for id in ids.values()} == set(State)
    assert differences(recorded(f"{kind}-contents")["contents"], shop.contents()) == []
    assert shop.app.get(ids["succeeded"]).result() == {"text": "done", "tenant": None}
    assert shop.app.get(ids["running"]).progress.done == 3

    assert shop.echo.using(key="order-1").enqueue("duplicate").id == ids["queued"]
    assert shop.echo.using(key="order-2", key_until="started").enqueue("duplicate").id == ids["scheduled"]
    shop.clock.move(minutes=5)  # past the rate in the code, within the override
    shop.app.drain()
    statuses = {label: shop.app.get(ids[label]).status for label in ("queued", "held", "paused", "scheduled")}
    assert statuses == {"queued": "succeeded", "held": "held", "paused": "queued", "scheduled": "scheduled"}


@pytest.mark.slow(unless="redis")
def test_a_worker_finishes_every_job(shop: Shop, ids: dict[str, str], tmp_path: Path) -> None:
    app = shop.app
    shop.clock.move(hours=1, seconds=1)  # past every delay, the crashed worker's lease and the next scheduled run
    app.resume("reports")
    with shop.working("default", "reports", "mail"):
        wait_until(lambda: len(app.jobs(status="succeeded")) == len(ids) - 1)

    [periodic] = [job for job in app.jobs() if job.id not in ids.values()]
    assert periodic.result() == {"text": "daily", "tenant": None}
    results = {
        "queued": {"text": "zäh ☃ '\"\\" * 2, "tenant": "acme"},
        "scheduled": {"text": "later", "tenant": None},
        "running": {"text": "interrupted", "tenant": None},
        "paused": {"text": "report", "tenant": None},
        "retrying": 2,
        "snoozed": 1,
        "held": "acme",
    }
    assert {label: app.get(ids[label]).result() for label in results} == results
    assert [app.get(ids[label]).status for label in ("failed", "cancelled")] == ["failed", "cancelled"]
    [message] = read_folder(tmp_path / "outbox")
    assert (message["To"], message["Subject"]) == ("a@example.org", "Grüße")
    assert [part.get_content() for part in message.iter_attachments()] == [b"%PDF-1.7\xff"]
