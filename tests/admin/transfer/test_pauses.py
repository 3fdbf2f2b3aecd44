"""A move copies the pauses of queues, even if another run or an operator changes them concurrently."""

from __future__ import annotations

from importlib import import_module

import pytest
from msgspec.structs import replace

from rota import Rota, StoreError
from rota.admin.transfer import move
from rota.admin.transfer.endpoints import Endpoint
from rota.model import PauseRow, TransferLock
from support.transfers import opened, some

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]

moving = import_module("rota.admin.transfer.transfer")


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_repeated_move_never_resumes_a_queue_that_an_earlier_run_paused(
    urls: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The target could be locked at that moment, and would then lack the pause."""
    source, target = urls
    some(source)
    with Rota(source) as app:
        app.pause("mail")
    prepare = moving._prepare
    seen: list[list[PauseRow]] = []

    def twice(ours: Endpoint, theirs: Endpoint, lock: TransferLock) -> None:
        prepare(ours, theirs, lock)
        theirs.store.release_transfer_lock(replace(lock, leaving=False))
        resume = theirs.store.resume

        def seen_then_resumed(queue: str) -> bool:
            seen.append(theirs.store.pauses())
            return resume(queue)

        monkeypatch.setattr(theirs.store, "resume", seen_then_resumed)
        prepare(ours, theirs, lock)

    monkeypatch.setattr(moving, "_prepare", twice)
    assert move(source, target).differences == []
    assert seen == []


def test_the_sources_pause_replaces_the_targets_pause_of_the_same_queue(urls: tuple[str, str]) -> None:
    source, target = urls
    some(source)
    for url, by in ((target, "Bo"), (source, "Ada")):
        with Rota(url) as app:
            app.pause("mail", by=by)
    assert move(source, target).differences == []
    with opened(target) as store:
        assert [pause.by for pause in store.pauses()] == ["Ada"]


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_move_fails_if_a_queue_is_resumed_in_the_target_as_it_begins(
    urls: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = urls
    some(source)
    with Rota(source) as app:
        app.pause("mail")
    check = moving.check_pauses

    def resumed(ours: Endpoint, theirs: Endpoint) -> None:
        monkeypatch.setattr(moving, "check_pauses", check)
        current = theirs.store.transfer_lock()
        assert current is not None
        theirs.store.release_transfer_lock(current)  # as if it had come before the lock
        theirs.store.resume("mail")
        check(ours, theirs)

    monkeypatch.setattr(moving, "check_pauses", resumed)
    with pytest.raises(StoreError, match=r"mail was resumed or paused again in .* as the transfer began"):
        move(source, target)
    assert move(source, target).differences == []
