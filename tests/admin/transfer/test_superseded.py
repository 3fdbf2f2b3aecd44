"""A stalled move changes neither store if it was aborted or completed by another run in the meantime."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from importlib import import_module

import pytest
from msgspec.structs import replace

from rota import Rota, StoreError
from rota.admin.transfer import Stage, left, move, reopen
from rota.admin.transfer.endpoints import Endpoint
from rota.model import TransferLock
from support.transfers import FEW, ids, opened, some

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]

moving = import_module("rota.admin.transfer.transfer")


def once(at: Callable[[Stage], bool], then: Callable[[], object]) -> Callable[[Stage], None]:
    """Return a progress callback that calls `then` at the first stage for which `at` is true."""
    done: list[Stage] = []

    def on_stage(stage: Stage) -> None:
        if not done and at(stage):
            done.append(stage)
            then()

    return on_stage


def last_checked(stage: Stage) -> bool:
    return stage.checking and stage.jobs == stage.total


@pytest.mark.parametrize("at", [lambda stage: stage.jobs == 2 * FEW, last_checked], ids=["on the way", "all compared"])
@pytest.mark.parametrize("urls", [("postgres", "redis")], indirect=True, ids="-".join)
def test_a_reopened_source_is_not_locked_again(at: Callable[[Stage], bool], urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    some(source, 4 * FEW)
    with pytest.raises(StoreError, match="this move was given up meanwhile"):
        move(source, target, once(at, partial(reopen, source)))
    [new] = some(source, 1)
    assert new in ids(source)
    with opened(target) as store:
        assert store.transfer_lock() is not None


@pytest.mark.parametrize("urls", [("postgres", "redis")], indirect=True, ids="-".join)
def test_a_source_reopened_just_after_the_last_lock_check_is_not_locked_again(
    urls: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = urls
    some(source)
    check = moving.check_lock_held

    def overtaken(ours: Endpoint, lock: TransferLock) -> None:
        check(ours, lock)
        if len(ids(target)) == 40:
            reopen(source)

    monkeypatch.setattr(moving, "check_lock_held", overtaken)
    with pytest.raises(StoreError, match="was given up meanwhile"):
        move(source, target)
    [new] = some(source, 1)
    assert new in ids(source)
    with opened(target) as store:
        assert store.transfer_lock() is not None


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_target_unlocked_by_another_run_is_not_locked_again(urls: tuple[str, str], monkeypatch: pytest.MonkeyPatch) -> None:
    source, target = urls
    jobs = some(source)
    prepare = moving._prepare

    def overtaken(*sides: object) -> None:
        monkeypatch.setattr(moving, "_prepare", prepare)
        assert move(source, target).differences == []
        with Rota(target) as app:
            app.delete(jobs[0])
        prepare(*sides)

    monkeypatch.setattr(moving, "_prepare", overtaken)
    with pytest.raises(StoreError, match="another `rota move` has ended this move meanwhile"):
        move(source, target)
    assert left(source).done
    with opened(target) as store:
        assert store.transfer_lock() is None
        assert Endpoint(store).states() != {}
    assert ids(target) == jobs[1:]


@pytest.mark.parametrize("ends", [False, True], ids=["half way", "ended"])
@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_run_that_is_superseded_as_it_begins_unlocks_neither_store(
    ends: bool, urls: tuple[str, str], small_pages: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Another run has locked the target by then, so this run's writes are refused and it no longer owns the locks."""
    source, target = urls
    some(source, 4 * FEW)
    prepare = moving._prepare

    def stop(stage: Stage) -> None:
        if stage.jobs == 2 * FEW and not ends:
            raise KeyboardInterrupt

    def overtaken(ours: Endpoint, theirs: Endpoint, lock: TransferLock) -> None:
        monkeypatch.setattr(moving, "_prepare", prepare)
        if ends:
            assert move(source, target, stop).differences == []
        else:
            with pytest.raises(KeyboardInterrupt):
                move(source, target, stop)
        prepare(ours, theirs, lock)

    monkeypatch.setattr(moving, "_prepare", overtaken)
    with pytest.raises(StoreError, match=r"another `rota move` (has ended|goes on with) this move"):
        move(source, target)
    with opened(source) as ours, opened(target) as theirs:
        assert ours.transfer_lock() is not None
        assert (theirs.transfer_lock() is None) is ends
    assert move(source, target).differences == []
    assert len(ids(target)) == 4 * FEW


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_superseded_run_does_not_complete_the_move(urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    some(source, 4 * FEW)

    def take_over() -> None:
        with pytest.raises(KeyboardInterrupt):
            move(source, target, once(lambda stage: stage.jobs == FEW, stop))

    def stop() -> None:
        raise KeyboardInterrupt

    with pytest.raises(StoreError, match="another `rota move` goes on with this move"):
        move(source, target, once(last_checked, take_over))
    assert not left(source).done
    assert move(source, target).differences == []


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_reopen_is_refused_if_the_move_completed_after_its_lock_was_read(urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    some(source, 4 * FEW)
    seen: list[TransferLock] = []
    move(source, target, once(lambda stage: stage.jobs == FEW, lambda: seen.append(left(source))))
    with pytest.raises(StoreError, match="the transfer has progressed or ended"):
        reopen(source, seen[0])
    assert reopen(source, left(source)).done


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_target_in_use_that_a_late_run_locked_is_unlocked_again(urls: tuple[str, str]) -> None:
    """It was killed before it could see that the move had ended."""
    source, target = urls
    jobs = some(source)
    move(source, target)
    with Rota(target) as app:
        app.delete(jobs[0])
    with opened(target) as store:
        store.acquire_transfer_lock(replace(left(source), leaving=False, done=False, run="0001 late"))
    assert move(source, target).differences == []
    with opened(target) as store:
        assert store.transfer_lock() is None
    assert ids(target) == jobs[1:]


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_run_that_took_over_and_was_then_superseded_leaves_the_target_unlocked(
    urls: tuple[str, str], small_pages: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = urls
    some(source, 4 * FEW)

    def stop() -> None:
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        move(source, target, once(lambda stage: stage.jobs == FEW, stop))
    take_over = moving._take_over

    def overtaken(ours: Endpoint, theirs: Endpoint, lock: TransferLock) -> TransferLock:
        monkeypatch.setattr(moving, "_take_over", take_over)
        lock_target = theirs.store.acquire_transfer_lock

        def late(arriving: TransferLock) -> None:
            assert move(source, target).differences == []
            lock_target(arriving)

        monkeypatch.setattr(theirs.store, "acquire_transfer_lock", late)
        return take_over(ours, theirs, lock)

    monkeypatch.setattr(moving, "_take_over", overtaken)
    with pytest.raises(StoreError, match="another `rota move` has ended this move meanwhile"):
        move(source, target)
    with opened(target) as store:
        assert store.transfer_lock() is None
