"""Problems have stable names, by which `rota check` and `app.check` can ignore them."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from rota import Rota
from rota.admin.health.check import problems
from rota.admin.health.problems.kinds import NAMES, ProblemKind
from rota.admin.health.wait_limits import WaitLimits
from rota.cli.group import rota
from rota.errors import ConfigError
from rota.model import StoreHealth, StoreWarning
from support.redis_servers import serving

FOUND = ["unserved-queue", "eviction", "no-persistence"]


@pytest.fixture(scope="module")
def app() -> Iterator[Rota]:
    with serving(appendonly="no", maxmemory_policy="allkeys-lru") as server, Rota(server.url()) as app:
        app.send("report")
        yield app


def check(app: Rota, *args: str) -> Result:
    return CliRunner().invoke(rota, ["check", "--url", app.url, *args])


def test_text_and_json_show_the_names(app: Rota) -> None:
    text = check(app).output
    assert "unserved-queue: no worker" in text
    assert "store: [eviction] maxmemory-policy" in text
    found = json.loads(check(app, "--json").output)["problems"]
    assert [(each["kind"], each["name"]) for each in found] == list(zip([FOUND[0], "store", "store"], FOUND, strict=True))


def test_the_exit_status_counts_only_what_is_not_ignored(app: Rota) -> None:
    some = check(app, "--ignore", "eviction", "--ignore", "unserved-queue")
    assert (some.exit_code, "eviction" in some.output, "no-persistence" in some.output) == (1, False, True)
    every = check(app, "--json", *(f"--ignore={name}" for name in FOUND))
    assert (every.exit_code, json.loads(every.output)) == (0, {"ok": True, "problems": [], "paused": []})


def test_python_ignores_one_name_or_several(app: Rota) -> None:
    assert [each.name for each in app.check(ignore="unserved-queue")] == FOUND[1:]
    assert [each.name for each in app.check(ignore=["fsync", "store"])] == FOUND
    with Rota(app.url) as other:
        assert asyncio.run(other.acheck(ignore=iter(FOUND))) == []


def test_an_unknown_name_is_a_usage_error(app: Rota) -> None:
    result = check(app, "--ignore", "fsnyc")
    assert (result.exit_code, "fsnyc" in result.output, "fsync" in result.output) == (2, True, True)


@pytest.mark.parametrize("ignore", ["fsnyc", ["fsync", "fsnyc"], [["fsync"]], "", None, 3])
def test_an_unknown_name_raises(app: Rota, ignore: str) -> None:
    with pytest.raises(ConfigError, match=r"cannot ignore .*: no problem has this name; use one of autovacuum, "):
        app.check(ignore=ignore)


def test_a_warning_that_its_store_does_not_name_is_called_store() -> None:
    health = StoreHealth(0, ["the disk is slow"], {})
    [problem] = problems(
        counts=[], workers=[], running={}, warnings=health.warnings, max_wait=WaitLimits(), now=0, names=health.names
    )
    assert (problem.name, problem.text) == ("store", "the disk is slow")


def test_names_are_distinct_and_documented() -> None:
    docs = Path(__file__).parents[2] / "docs"
    page = (docs / "operations" / "monitoring.md").read_text("utf-8")
    assert len(set(NAMES)) == len(ProblemKind) + len(StoreWarning)
    assert [name for name in NAMES if f"`{name}`" not in page] == []


def test_failing_jobs_change_the_exit_status_only_on_request(tmp_path: Path) -> None:
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app:
        app.task(name="charge", retry=600)(lambda: 1 / 0).enqueue()
        app.drain()
        asked = check(app, "--jobs")
        assert (check(app).exit_code, asked.exit_code, "failing: charge is failing" in asked.output) == (0, 1, True)
