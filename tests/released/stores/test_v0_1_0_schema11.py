"""Each store that 0.1.0 (schema 11) wrote opens intact, and its jobs run."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_1_0_schema11 import Program, wait_until
from rota import State
from rota.mail import read_folder

pytestmark = pytest.mark.slow

RELEASE = "0.1.0-schema11"


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def kind(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture
def ids(kind: str) -> dict[str, str]:
    return recorded(f"{kind}-contents", RELEASE)["ids"]


@pytest.fixture
def program(kind: str, request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Program]:
    with loaded(kind, request, tmp_path, RELEASE) as url:
        program = Program(url, tmp_path / "outbox")
        with program.app:
            yield program


def test_the_store_keeps_its_jobs_keys_pauses_and_overrides(program: Program, kind: str, ids: dict[str, str]) -> None:
    assert {program.app.get(id).status for id in ids.values()} == set(State)
    assert differences(recorded(f"{kind}-contents", RELEASE)["contents"], program.contents()) == []
    assert program.app.get(ids["succeeded"]).result() == {"text": "done", "tenant": None}
    assert program.app.get(ids["running"]).progress.done == 3

    assert program.echo.using(key="order-1").enqueue("duplicate").id == ids["queued"]
    assert program.echo.using(key="order-2", key_until="started").enqueue("duplicate").id == ids["scheduled"]
    program.clock.move(minutes=5)  # past the rate in the code, within the override
    program.app.drain()
    statuses = {label: program.app.get(ids[label]).status for label in ("queued", "held", "paused", "scheduled")}
    assert statuses == {"queued": "succeeded", "held": "held", "paused": "queued", "scheduled": "scheduled"}


def test_a_worker_finishes_every_job(program: Program, ids: dict[str, str], tmp_path: Path) -> None:
    app = program.app
    program.clock.move(hours=1, seconds=1)  # past every delay, the crashed worker's lease and the next scheduled run
    app.resume("reports")
    with program.working("default", "reports", "mail"):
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
