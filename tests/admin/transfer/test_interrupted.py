"""An interrupted, killed or concurrent move gives the same result, and an aborted one reopens the source."""

from __future__ import annotations

import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from msgspec.structs import replace

from rota import Rota, StoreError
from rota._utils.ids import new_id
from rota.admin.transfer import left, move, reopen
from rota.admin.transfer.endpoints import Endpoint
from rota.model import TransferLock
from support import warm
from support.patience import PATIENCE
from support.transfers import FEW, contents, fill, ids, interrupted, opened, some

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


@pytest.mark.full(unless="postgres-redis")
def test_a_move_resumes_from_any_point_of_interruption(urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    fill(source, 12)
    before = contents(source)
    after = 0
    while interrupted(source, target, after):
        after += 3
    assert after > 20
    assert contents(target) == before


def test_a_resumed_move_does_not_copy_jobs_again(urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    some(source, 5 * FEW)
    assert interrupted(source, target, after=2)
    assert len(ids(target)) == 3 * FEW
    moved = move(source, target)
    assert (moved.total, moved.loaded) == (5 * FEW, 2 * FEW)
    assert ids(target) == ids(source)


KILLED = """
import os, random, signal, sys, threading, time
from rota.admin.transfer import endpoints, move

endpoints.PAGE_SIZE = 100
source, target, pages = sys.argv[1:]
times = [time.monotonic()]

def die_in_the_next_page(stage):
    if len(times) == int(pages):
        delay = random.uniform(0, time.monotonic() - times[-1])
        threading.Timer(delay, os.kill, (os.getpid(), signal.SIGKILL)).start()
    elif len(times) > int(pages):
        signal.pause()
    times.append(time.monotonic())

move(source, target, die_in_the_next_page)
"""


@pytest.mark.timeout(300)
@pytest.mark.full(unless="redis-sqlite")
def test_a_move_that_is_killed_at_any_stage_resumes_with_the_same_result(urls: tuple[str, str]) -> None:
    source, target = urls
    fill(source, 5)
    some(source, 800)
    before = contents(source)
    for pages in (1, 3, 5, len(ids(source)) // 100 + 3):  # the last is in the comparison
        killed = warm.run([sys.executable, "-c", KILLED, source, target, str(pages)], timeout=PATIENCE)
        assert killed.returncode == -signal.SIGKILL
    moved = move(source, target)
    assert moved.differences == []
    assert contents(target) == before
    assert ids(target) == ids(source)


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_move_that_was_killed_before_unlocking_the_target_unlocks_it_on_resume(urls: tuple[str, str]) -> None:
    source, target = urls
    some(source)
    move(source, target)
    lock = left(source)
    with opened(target) as store:
        store.acquire_transfer_lock(replace(lock, leaving=False, done=False))
    moved = move(source, target)
    assert (moved.total, moved.loaded, moved.differences) == (40, 0, [])
    with opened(target) as store:
        assert store.transfer_lock() is None


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_move_that_was_killed_before_locking_the_target_resumes(urls: tuple[str, str]) -> None:
    source, target = urls
    some(source)
    with opened(source) as store:
        store.acquire_transfer_lock(TransferLock(new_id(), _store_name(source), _store_name(target), 1, leaving=True))
    assert move(source, target).loaded == 40


def _store_name(url: str) -> str:
    with opened(url) as store:
        return Endpoint(store).location


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_repeating_a_completed_move_copies_nothing(urls: tuple[str, str]) -> None:
    source, target = urls
    jobs = some(source)
    move(source, target)
    with Rota(target) as app:
        app.delete(jobs[0])
        app.cancel(jobs[1])
        new = app.send("shop.some", 1)
    moved = move(source, target)
    assert (moved.total, moved.loaded, moved.digest, moved.differences) == (40, 0, "", [])
    assert ids(target) == [*jobs[1:], new.id]


@pytest.mark.full(unless="postgres-redis")
def test_concurrent_moves_copy_each_job_once(urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    fill(source, 5)
    before = contents(source)

    def try_to_move() -> bool:
        try:
            return move(source, target).differences == []
        except StoreError:
            return False

    with ThreadPoolExecutor(3) as pool:
        done = [pool.submit(try_to_move) for _ in range(3)]
        ended = [each.result() for each in done]
    if not any(ended):
        assert move(source, target).differences == []
    assert contents(target) == before


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_an_aborted_move_can_be_restarted_with_another_target(urls: tuple[str, str], tmp_path: Path) -> None:
    source, target = urls
    some(source)
    assert interrupted(source, target, after=0)
    with pytest.raises(StoreError, match="being moved into this store"):
        reopen(target)
    assert left(source) == reopen(source)
    [new] = some(source, 1)
    with pytest.raises(StoreError, match="nothing else can be moved to"):
        move(source, target)
    elsewhere = f"sqlite:///{tmp_path / 'elsewhere.db'}"
    assert move(source, elsewhere).total == 41
    assert new in ids(elsewhere)


def test_reopening_a_store_that_was_not_moved_is_refused(files: tuple[str, str]) -> None:
    source, _ = files
    some(source)
    for ask in (left, reopen):
        with pytest.raises(StoreError, match="accepts jobs"):
            ask(source)
