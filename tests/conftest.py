"""Shared fixtures: real servers, a fresh store of each kind, and a check for leaked threads, files and connections."""

from __future__ import annotations

import ast
import asyncio
import fcntl
import gc
import os
import re
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from itertools import groupby
from pathlib import Path
from time import monotonic
from typing import TYPE_CHECKING

import pytest

from rota._utils.loops import caller_loop
from rota.stores import open_store
from rota.stores.base import Store
from support.stores import fresh_url, kinds, ready_url

if TYPE_CHECKING:
    from support.postgres_servers import PostgresServer
    from support.redis_servers import RedisServer

# Without bytecode, pytest rewrites the asserts of every module at each run, and each process that a test starts compiles its
# imports again.
sys.dont_write_bytecode = False
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)

# A shell has what it starts in the background ignore Ctrl+C, and so would every process that a test starts.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)
# So it is with a hang-up under nohup. Unlike the ignoring, a handler is not inherited by other programs.
if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
    signal.signal(signal.SIGHUP, lambda *_: None)

# Before Python 3.11.8, parsing fails if the garbage collector runs a finalizer that parses too. pytest parses each module that
# it imports, and asyncio does when it logs the traceback of a task that an earlier test has left.
if sys.version_info < (3, 11, 8):

    def _parse_without_collecting(*args, _parse=ast.parse, **options):
        if was_enabled := gc.isenabled():
            gc.disable()
        try:
            return _parse(*args, **options)
        finally:
            if was_enabled:
                gc.enable()

    ast.parse = _parse_without_collecting

# A busy machine pauses an example for longer than Hypothesis allows by default. Fixed examples make a run repeatable.
with suppress(ImportError):  # the environments of other libraries' versions lack it
    from hypothesis import HealthCheck, settings

    settings.register_profile(
        "patient",
        settings.default,
        deadline=None,
        derandomize=True,
        database=None,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile("patient")

pytest_plugins = ["support.browser", "support.tiers", "support.watchdog"]

PAIRS = (("sqlite", "postgres"), ("postgres", "redis"), ("redis", "sqlite"))
"""Each kind that processes can share, once on either side."""
MAX_LINGER = 15.0
"""How many seconds something that was closed may take to be gone. An idle heartbeat that nobody woke sleeps longer."""

_servers: list[PostgresServer | RedisServer] = []
"""The servers of this process, once a test has asked for them."""
_watched: list[PostgresServer | RedisServer] = []
"""The servers that `no_leaks` asks about the running test."""


def pytest_configure() -> None:
    """Have the files of tests where their servers are, if programs may run from there: each commit to a SQLite file syncs."""
    from support.postgres_servers import quick_folder

    if (folder := quick_folder()) is not None and not os.statvfs(folder).f_flag & os.ST_NOEXEC:
        os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", folder)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Find the tests without looking for garbage, and do not look through them for it later.

    There are so many of them, in each process, that this took as long as finding them.
    """
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.set_threshold(20_000)  # the default of 700 objects makes most tests collect dozens of times
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Iterator[None]:
    """Import a test module in one process at a time, so that the first rewrites its asserts and the others read its cache."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


@pytest.hookimpl(trylast=True)  # after `-m` has deselected
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Tests with a timeout of their own go first in each process, so that the run does not wait for one at the end.

    pytest-xdist gives each process a stretch of this list to begin with, all of the same length. The tests of a file stay
    together, because each process that runs one of them builds the file's environments, sites and large stores again.
    """
    processes = getattr(config, "workerinput", {}).get("workercount", 1)
    long = [item for item in items if item.get_closest_marker("timeout")]
    files = [list(tests) for _, tests in groupby(long, lambda item: item.path)]
    chosen = set(long)
    total = len(items)
    others = [item for item in items if item not in chosen]
    items.clear()
    for process in range(processes):
        first = [item for tests in files[process::processes] for item in tests]
        more = max(0, (total - len(items)) // (processes - process) - len(first))
        items += first + others[:more]
        del others[:more]
    items += others


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Function) -> None:
    """Watch the servers only for tests that name one, in their id or a fixture: asking takes longer than many a test."""
    global _watched
    _watched = _servers if re.search("postgres|redis", " ".join([item.nodeid, *item.fixturenames]), re.IGNORECASE) else []


@pytest.fixture(scope="session")
def postgres_server() -> Iterator[PostgresServer]:
    """One server a process, so that workers of pytest-xdist do not disturb each other; it starts in half a second."""
    from support.postgres_servers import PostgresServer

    yield from _serving(PostgresServer())


@pytest.fixture(scope="session")
def stock_postgres_server() -> Iterator[PostgresServer]:
    """A distribution's Postgres with default settings and JIT. It may need a download, so its tests are slow."""
    from support.postgres_servers import StockPostgresServer

    yield from _serving(StockPostgresServer())


@pytest.fixture(scope="session")
def awkward_postgres_server() -> Iterator[PostgresServer]:
    """A distribution's Postgres with a Turkish locale and unusual settings. The wheel's build has no locales."""
    from support.postgres_servers import AwkwardPostgresServer

    yield from _serving(AwkwardPostgresServer())


def _serving(server: PostgresServer) -> Iterator[PostgresServer]:
    try:
        server.start()
        _servers.append(server)
        yield server
    finally:
        if server in _servers:
            _servers.remove(server)
        server.close()


@pytest.fixture(scope="session")
def redis_server() -> Iterator[RedisServer]:
    """One Valkey a process, likewise; it starts in a few milliseconds."""
    from support.redis_servers import serving

    with serving() as server:
        _servers.append(server)
        yield server
        _servers.remove(server)


@pytest.fixture(scope="session")
def sqlite_tables(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A file with the tables of a store, to be copied."""
    path = tmp_path_factory.mktemp("tables") / "jobs.db"
    with closing(open_store(f"sqlite:///{path}")) as store:
        store.open()
    return path


@pytest.fixture(params=kinds("sqlite", "memory", "postgres", "redis"))
def store_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The URL of an empty store whose tables are there: a SQLite file, or each kind for a test marked `all_stores`."""
    with ready_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture(params=kinds("sqlite", "postgres"))
def shared_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The URL of an empty store that others can reach by SQL: other processes, and connections of their own.

    Its tables are not made yet.
    """
    with fresh_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture(params=kinds(*PAIRS), ids="-".join)
def urls(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[tuple[str, str]]:
    """The URLs of two empty stores that other processes can reach: where jobs are, and where they are to go."""
    with ExitStack() as stack:
        found = []
        for name, kind in zip(("old", "new"), request.param, strict=True):
            (tmp_path / name).mkdir()
            found.append(stack.enter_context(ready_url(kind, request, tmp_path / name)))
        yield found[0], found[1]


@pytest.fixture
def store(store_url: str) -> Iterator[Store]:
    store = open_store(store_url)
    store.open()
    yield store
    store.close()


@pytest.fixture(autouse=True)
def no_leaks() -> Iterator[None]:
    """Fail a test that leaves a thread of Rota's, an open database file or a connection behind.

    It comes first and so ends last, when the test's own fixtures have closed what they opened.
    """
    threads = _threads()
    files = _files()
    clients = _clients()
    yield
    _cancel_background_tasks()
    left = [
        *(f"the thread {thread.name!r}" for thread in _gone_soon(threads)),
        *(f"the open file {path}" for path in sorted(_files().values()) if path not in files.values()),
        *(f"the connection {activity!r}" for activity in _disconnected_soon(clients)),
    ]
    if left:
        pytest.fail("this test left behind " + ", ".join(left), pytrace=False)


def _cancel_background_tasks() -> None:
    """All of a process's inline jobs share a loop. A task that a job left there would go on in a later test's `drain`."""
    if caller_loop.loop is not None and asyncio.all_tasks(caller_loop.loop):
        caller_loop.close()


def _threads() -> set[threading.Thread]:
    return {thread for thread in threading.enumerate() if thread.name.startswith("rota")}


def _gone_soon(before: set[threading.Thread]) -> list[threading.Thread]:
    """The new threads that do not end although the test did."""
    end = monotonic() + MAX_LINGER
    pause = threading.Event()
    while (new := _threads() - before) and monotonic() < end:
        pause.wait(0.001)  # not `join`, which raises for a thread that another one is just starting
    return list(new)


def _files() -> dict[str, str]:
    """The SQLite files that this process holds open, by descriptor, where the system lists them."""
    held = {}
    folder = "/proc/self/fd"
    for descriptor in os.listdir(folder) if Path(folder).exists() else ():  # noqa: PTH208  # paths take thrice as long
        try:
            path = os.readlink(f"{folder}/{descriptor}")  # noqa: PTH115
        except FileNotFoundError:  # the descriptor that listed this folder
            continue
        if path.rpartition(".")[2].startswith("db") or path.endswith(("-wal", "-shm", "-journal")):
            held[descriptor] = path
    return held


def _clients() -> dict[tuple[int, int], str]:
    """Who is connected to which server, by numbers."""
    running = [(id(server), server) for server in _watched if server.running]
    return {(which, client): activity for which, server in running for client, activity in server.clients().items()}


def _disconnected_soon(before: dict[tuple[int, int], str]) -> list[str]:
    """What clients that are still connected did last. The server notices a closed connection a moment later."""
    end = monotonic() + MAX_LINGER
    pause = threading.Event()
    while True:
        left = [activity for client, activity in _clients().items() if client not in before]
        if not left or monotonic() > end:
            return left
        pause.wait(0.001)
