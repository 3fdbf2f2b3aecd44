"""Workers of an earlier Rota and tables of a later one: they go on where these let them, and else end in words."""

from __future__ import annotations

import json
import re
import signal
from collections.abc import Iterator, Sequence
from compileall import compile_dir
from pathlib import Path

import pytest
from fleet import Fleet, Program, wait_until_joined

from released.sources import PRERELEASE, unpack
from rota import Rota
from rota.model import State
from support.execution_log import Line, lines
from support.newer_schema import GO_ON, migrated, newer
from support.patience import PATIENCE
from support.stores import fresh_url
from support.workers import eventually

SQL = pytest.mark.parametrize("shared_url", ["sqlite", "postgres"], indirect=True)
pytestmark = [pytest.mark.slow, pytest.mark.timeout(300), SQL]


@pytest.fixture
def shared_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """A store without tables, so that the earlier release can create its own."""
    with fresh_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture(scope="module")
def earlier(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the earlier Rota in it."""
    folder = unpack(PRERELEASE, tmp_path_factory.mktemp("earlier"))
    assert compile_dir(folder, quiet=1)  # once, and not in each process
    return folder


@pytest.mark.full
def test_it_exits_with_an_error_when_the_schema_becomes_too_new(
    fleet: Fleet, url: str, execution_log: Path, earlier: Path
) -> None:
    made = fleet.program("rota", "migrate", "--url", url, packages=[earlier])
    assert made.wait() == 0, made.log
    options = json.dumps({"lease": 15, "poll": 0.5, "concurrency": 4})
    old = fleet.program("fault_limited", options, packages=[earlier])
    pairs = fleet.program("fault_enqueuer", "2", "pair", packages=[earlier])
    free = fleet.program("fault_enqueuer", "120", "free", packages=[earlier])
    assert pairs.wait() == 0
    eventually(lambda: lines(execution_log), within=PATIENCE)
    with Rota(url) as app:
        assert any(not migration.older for migration in app.pending())
        app.migrate()
        new = fleet.program("fault_limited", options)
        assert old.wait() != 0
        # Whichever of its threads meets the tables first says so in its own words.
        assert re.search("CRITICAL th(e|is) worker (hands its jobs back and )?ends.* install a newer Rota here", old.log)
        taken = jobs(app)
        eventually(lambda: jobs(app) > taken + 20, within=PATIENCE)  # who only enqueues goes on
        stop(free)
        ids = [*sent(pairs), *sent(free), *(job.id for job in app.named("pair").enqueue_many([()] * 20))]
        eventually(lambda: app.stats().states[State.SUCCEEDED] == len(ids), within=PATIENCE)
        # What the older one had begun when it was too old it recorded or handed back, so nothing was lost and ran again.
        assert [note.outcome for id in ids for note in app.store.attempts(id) if note.outcome == "lost"] == []
    wait_until_joined([new])
    stop(new)
    told = lines(execution_log)
    assert {line.job for line in told} == set(ids)
    assert most_at_once([line for line in told if line.job in {*sent(pairs), *ids[-20:]}]) <= 2


def jobs(app: Rota) -> int:
    """How many there are, ended ones as well."""
    return sum(app.stats().states.values())


def sent(enqueuer: Program) -> list[str]:
    """The ids of the jobs that it enqueued."""
    ids: list[str] = json.loads(enqueuer.log.splitlines()[-1])["ids"]
    return ids


def test_on_a_newer_schema_it_works_if_compatible_and_otherwise_exits_with_an_error(
    app: Rota, fleet: Fleet, url: str, execution_log: Path
) -> None:
    migrated(url, GO_ON)
    worker = fleet.worker()
    job = app.named("quick").enqueue()
    assert job.wait(PATIENCE).status is State.SUCCEEDED
    stop(worker)
    assert not [word for word in ("WARNING", "ERROR", "Traceback") if word in worker.log]
    with newer(GO_ON, GO_ON.replace("go on", "end").replace("colour", "shape")):
        Rota(url).migrate()
    late = fleet.worker()
    assert late.wait() != 0
    assert "they require schema version 1000" in late.log


def most_at_once(told: Sequence[Line]) -> int:
    now = most = 0
    for line in sorted(told, key=lambda line: (line.monotonic, line.word == "start")):
        now += 1 if line.word == "start" else -1
        most = max(most, now)
    return most


def stop(program: Program) -> None:
    program.send(signal.SIGTERM)
    assert program.wait() == 0, program.log
