"""A cluster node that lacks the store's slot, or a cluster that is down: callers get an error, and workers recover."""

from __future__ import annotations

import signal
from collections.abc import Callable, Iterator

import pytest
import redis
from click.testing import CliRunner
from fleet import Fleet, Program

from rota import Rota
from rota.cli.group import rota
from rota.errors import StoreUnavailable
from rota.model import State
from support.patience import PATIENCE
from support.redis_servers import HOST, RedisServer, serving
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture
def node() -> Iterator[RedisServer]:
    """A cluster by itself, with all the slots, until another node takes some."""
    with serving(listen="tcp", cluster_enabled="yes") as server:
        yield server


@pytest.fixture
def url(node: RedisServer) -> str:
    return node.url()


class Slot:
    """The slot of the keys of `rota`, given and taken."""

    def __init__(self, node: RedisServer) -> None:
        self._node = node
        self._number = self.ask(node, "KEYSLOT", "{rota}:version")

    def ask(self, node: RedisServer, *words: object) -> object:
        with node.client() as client:
            return client.execute_command("CLUSTER", *words)  # type: ignore[no-untyped-call]

    def give_to(self, other: RedisServer) -> None:
        """Have another node, which is a cluster by itself, join and have the slot."""
        self.ask(other, "FLUSHSLOTS")
        self.ask(self._node, "MEET", HOST, other.port)
        self.drop()
        self.ask(other, "ADDSLOTS", self._number)
        eventually(lambda: self._moved_to(other.port))

    def drop(self) -> None:
        self.ask(self._node, "DELSLOTS", self._number)

    def _moved_to(self, port: int | None) -> bool:
        with self._node.client() as client, pytest.raises(redis.exceptions.MovedError, match=f":{port}$"):
            client.execute_command("GET", "{rota}:version")  # type: ignore[no-untyped-call]
        return True

    def take_from(self, other: RedisServer) -> None:
        self.ask(other, "DELSLOTS", self._number)
        self.drop()
        self.take()

    def take(self) -> None:
        self.ask(self._node, "ADDSLOTS", self._number)


def test_a_slot_on_another_node_is_reported_with_that_node(app: Rota, fleet: Fleet, node: RedisServer, url: str) -> None:
    running = fleet.worker()
    assert works(app)
    slot = Slot(node)
    with serving(listen="tcp", cluster_enabled="yes") as other:
        slot.give_to(other)
        words = f"the cluster node at {HOST}:{node.port}/0 does not hold the jobs and redirects to {HOST}:{other.port} "
        assert_reported(url, words)
        workers = [running, fleet.worker()]
        assert_workers_recover(app, workers, words, lambda: slot.take_from(other))


def test_a_slot_without_a_node_is_reported(app: Rota, fleet: Fleet, node: RedisServer, url: str) -> None:
    running = fleet.worker()
    assert works(app)
    slot = Slot(node)
    slot.drop()
    words = f"the cluster at {HOST}:{node.port}/0 cannot serve the jobs now"
    assert_reported(url, words)
    workers = [running, fleet.worker()]
    assert_workers_recover(app, workers, words, slot.take)


def works(app: Rota) -> bool:
    return app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED


def assert_reported(url: str, words: str) -> None:
    """A client and a command each report the error in one line."""
    with Rota(url) as app, pytest.raises(StoreUnavailable) as refused:
        app.send("quick")
    result = CliRunner().invoke(rota, ["jobs", "--url", url])
    assert result.exit_code == 1
    for message in (str(refused.value), result.stderr.strip()):
        assert words in message
        assert "\n" not in message


def assert_workers_recover(app: Rota, workers: list[Program], words: str, end: Callable[[], None]) -> None:
    """Running and starting workers report the error, and work again once it is over."""
    for worker in workers:
        eventually(lambda worker=worker: words in worker.log, within=PATIENCE)  # type: ignore[misc]
    end()
    eventually(lambda: works(app), within=PATIENCE)
    eventually(lambda: len(app.workers()) == len(workers), within=PATIENCE)
    for worker in workers:
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0
        assert "Traceback" not in worker.log
