"""Two stores under two prefixes of one server, each with running workers, do not affect each other."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from types import ModuleType

import pytest
from click.testing import CliRunner
from fleet import Fleet, Program, all_final, ended
from redis import Redis

from rota import Rota
from rota.cli.group import rota
from rota.model import State
from support.execution_log import account, ends, lines, most_at_once, starts
from support.patience import PATIENCE
from support.redis_servers import RedisServer, serving
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

PREFIXES = ("shop", "shop2")
"""One begins as the other does."""
PAIRS, QUICK = 30, 100


class Side:
    """One of the two: its app, and its programs with an execution log of their own."""

    def __init__(self, prefix: str, server: RedisServer, folder: Path) -> None:
        folder.mkdir()
        self.url = server.url(prefix=prefix)
        self.base = f"{{{prefix}}}:"
        self.app = Rota(self.url)
        self.fleet = Fleet(folder, self.url, folder / "ledger")
        self.ids: list[str] = []

    def enqueue(self) -> None:
        """Jobs of tasks, keys, limits and queues of the same names on both sides."""
        self.ids += [job.id for job in self.app.named("pair").using(queue="narrow", max_attempts=50).enqueue_many([()] * PAIRS)]
        self.ids += [job.id for job in self.app.named("quick").enqueue_many([()] * QUICK)]
        self.ids += [self.app.named("quick").using(key=f"{number}", delay=0.5).enqueue().id for number in range(20)]

    def workers(self) -> list[Program]:
        limited = json.dumps({"lease": 30, "poll": 0.5, "concurrency": 4, "queues": ["narrow"]})
        return [
            self.fleet.worker(lease=30, poll=600, queues=["default"]),
            self.fleet.program("fault_limited", limited),
        ]

    def keys(self, client: Redis) -> set[str]:
        return {key for key in client.scan_iter(count=1_000) if key.startswith(self.base)}

    def all_final(self) -> bool:
        return all_final(self.app, self.ids)

    def close(self) -> None:
        self.fleet.close()
        self.app.close()


@pytest.fixture
def disposable_redis() -> Iterator[RedisServer]:
    with serving(appendonly="no") as server:
        yield server


@pytest.fixture
def sides(disposable_redis: RedisServer, tmp_path: Path) -> Iterator[tuple[Side, Side]]:
    shop, other = (Side(prefix, disposable_redis, tmp_path / f"{number}") for number, prefix in enumerate(PREFIXES))
    try:
        yield shop, other
    finally:
        shop.close()
        other.close()


@pytest.fixture
def client(disposable_redis: RedisServer) -> Iterator[Redis]:
    with disposable_redis.client() as client:
        yield client


def run_command(side: Side, monkeypatch: pytest.MonkeyPatch, *command: str) -> Mapping[str, object]:
    module = ModuleType("one_side")
    module.app = side.app  # type: ignore[attr-defined]
    monkeypatch.setitem(sys.modules, "one_side", module)
    result = CliRunner().invoke(rota, [*command, "--app", "one_side:app"], prog_name="rota")
    assert result.exit_code in (0, 1), f"{command}: {result.output}\n{result.exception!r}"
    found: Mapping[str, object] = json.loads(result.stdout)
    return found


def test_workers_of_each_prefix_run_their_own_jobs_under_their_own_limits_and_keys(
    sides: tuple[Side, Side], client: Redis
) -> None:
    workers = [worker for side in sides for worker in side.workers()]
    for side in sides:
        side.enqueue()
    eventually(lambda: all(side.all_final() for side in sides), within=PATIENCE)
    for side in sides:
        done = account(side.app, side.ids, side.fleet.execution_log)
        assert (done.states, done.repeated, done.starts) == ({State.SUCCEEDED: len(side.ids)}, {}, len(side.ids))
        assert {line.job for line in lines(side.fleet.execution_log)} == set(side.ids)  # and none of the other's
        assert len(side.app.workers()) == 2
    shop, other = ({worker.pid for worker in side.app.workers()} for side in sides)
    assert shop.isdisjoint(other)
    assert sides[0].keys(client) | sides[1].keys(client) == set(client.scan_iter(count=1_000))
    assert ended(workers)


@pytest.mark.full
def test_a_limit_or_pause_under_one_prefix_holds_no_job_under_the_other(sides: tuple[Side, Side], tmp_path: Path) -> None:
    shop, other = sides
    for side in sides:
        side.enqueue()
    shop.app.set_limit("concurrency of pair", 1)
    shop.app.pause("default")
    workers = [worker for side in sides for worker in side.workers()]
    eventually(other.all_final, within=PATIENCE)
    assert not shop.all_final()
    assert other.app.limits() == []
    assert [queue.name for queue in other.app.queues() if queue.paused] == []
    shop.app.resume("default")
    eventually(shop.all_final, within=PATIENCE)
    pairs = set(shop.ids[:PAIRS])
    some = tmp_path / "pairs"
    some.write_text(
        "".join(f"{text}\n" for text in shop.fleet.execution_log.read_text().splitlines() if text.split()[1] in pairs)
    )
    assert most_at_once(some) == 1
    assert other.app.store.overrides() == {}
    assert ended(workers)


def test_notifications_and_deliveries_reach_only_the_workers_of_their_own_prefix(
    sides: tuple[Side, Side], client: Redis
) -> None:
    """Nobody looks by the clock for ten minutes."""
    workers = [side.fleet.worker(lease=30, poll=600) for side in sides]
    eventually(lambda: all(client.exists(f"{side.base}offers") for side in sides), within=PATIENCE)
    for round_ in range(1, 11):
        for side in sides:
            assert side.app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
            eventually(lambda side=side, round_=round_: ends(side.fleet.execution_log) == round_)
    assert [starts(side.fleet.execution_log) for side in sides] == [10, 10]
    assert ended(workers)


def test_commands_show_only_the_data_of_their_own_prefix(sides: tuple[Side, Side], monkeypatch: pytest.MonkeyPatch) -> None:
    shop, other = sides
    shop.enqueue()
    shop.app.pause("default")
    [only] = [other.app.named("quick").using(queue="theirs").enqueue()]
    workers = [side.fleet.worker(lease=30, queues=["nothing"]) for side in sides]
    eventually(lambda: [len(side.app.workers()) for side in sides] == [1, 1], within=PATIENCE)
    words = ({"default", "narrow"}, {"theirs"})
    for side, its, others, wanted in ((shop, words[0], words[1], set(shop.ids)), (other, words[1], words[0], {only.id})):
        rows = run_command(side, monkeypatch, "jobs", "--json", "--limit", "10000")["jobs"]
        assert isinstance(rows, list)
        assert {row["id"] for row in rows} == wanted
        assert sum(side.app.stats().states.values()) == len(wanted)
        assert {count.queue for count in side.app.stats().counts} == its
        for command in ("stats --json", "top --once --json", "check --json", "queues --json"):
            output = json.dumps(run_command(side, monkeypatch, *command.split()))
            assert [word for word in others if f'"{word}"' in output or f"'{word}'" in output] == [], (command, output)
    assert run_command(shop, monkeypatch, "check", "--json")["paused"] != []
    assert run_command(other, monkeypatch, "check", "--json")["paused"] == []
    assert ended(workers)


@pytest.mark.full
def test_deleting_the_keys_of_one_prefix_leaves_the_other_working(sides: tuple[Side, Side], client: Redis) -> None:
    """With the pattern that the guide has, under load; and its own workers go on as well."""
    shop, other = sides
    workers = [worker for side in sides for worker in side.workers()]
    for side in sides:
        side.enqueue()
    eventually(lambda: starts(other.fleet.execution_log) > 10, within=PATIENCE)
    for key in client.scan_iter("{shop}:*", count=1_000):
        client.unlink(key)
    eventually(other.all_final, within=PATIENCE)
    done = account(other.app, other.ids, other.fleet.execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(other.ids)}, {})
    again = shop.app.named("quick").enqueue_many([()] * 20)
    shop.ids = [job.id for job in again]
    eventually(lambda: client.exists("{shop}:workers") and len(shop.app.workers()) == 2, within=PATIENCE)
    eventually(shop.all_final, within=PATIENCE)
    assert ended(workers)
    assert "Traceback" not in shop.fleet.logs() + other.fleet.logs()
