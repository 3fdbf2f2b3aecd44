"""Cancels, retries, edits and deletes jobs in the caller's transaction, or after its commit."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from functools import lru_cache

from rota._utils.ids import is_id
from rota.admin.jobs import check_ids, was_applied
from rota.app.client_protocol import ClientProtocol
from rota.errors import ConfigError, NotSupported
from rota.model import Changed, State, Transition
from rota.model.states import WAITING
from rota.stores.base import Store
from rota.stores.base.dialect import WrongDatabase
from rota.stores.transactions import any_adapter
from rota.stores.transactions.adapter import Activity, Deferring
from rota.stores.transactions.deferred import DeferredCall, JoinedChange, pending_inserts
from rota.stores.transactions.joined_store import CannotJoin, store_for_changes
from rota.stores.transactions.scope import ConnectionScope

log = logging.getLogger("rota")

Change = Callable[[Store, Sequence[str]], list[Changed]]


def apply(client: ClientProtocol, connection: object, move: Transition, ids: Sequence[str], change: Change) -> list[Changed]:
    """Make a change in this connection's transaction. If the store is elsewhere, return what its commit is expected to do."""
    store = client.app._core.lazy_store.open_for_transaction()
    adapter = any_adapter(connection)
    ids = check_ids(ids)
    if (joined := joined_store(client, connection, ids)) is not None:
        return change(joined, ids)
    states = {job.id: State.QUEUED for each in pending_inserts(adapter) if not each.done for job in each.jobs}
    states |= {row.id: row.state for row in store.get([id for id in ids if is_id(id)])}
    expected = [_expected(move, id, states.get(id)) for id in ids]

    def after_commit(*ids: str) -> list[Changed]:
        changed = change(store, ids)
        for promised, actual in zip(expected, changed, strict=True):
            if is_returned and was_applied(move, promised) and not was_applied(move, actual):
                why = actual.refusal or f"it is {actual.before or 'gone'}"
                log.warning("the transaction committed, but job %s refused its %s: %s", actual.id, move, why)
        return changed

    deferred = DeferredCall(store, adapter, f"{move} was not made", after_commit, ids)
    if move in (Transition.CANCEL, Transition.DELETE):
        deferred.ends_jobs = True
        for insert in pending_inserts(adapter):
            insert.hold_back(ids)
    is_returned = False
    adapter.after_commit(deferred)
    client.app._core.lazy_store.open_for_transaction()  # under Django's `TestCase`, this makes the change
    is_returned = True
    return deferred.result or expected


def joined_store(
    client: ClientProtocol, connection: object, ids: Sequence[str] | None = None, what: str = "this change to jobs"
) -> Store | None:
    """Return the store as the transaction sees it, or else the store itself, or `None` if `ids` can wait for the commit.

    Raises `ConfigError` if the change could only be made at once, so that a rollback would not undo it. `what` names
    the change for that error.
    """
    scope = ConnectionScope.of(client)
    store = client.app._core.lazy_store.open_for_transaction()
    adapter = any_adapter(connection)
    has_callbacks = hasattr(adapter, "after_commit")

    def cancel(*running: str) -> None:
        store.change(Transition.CANCEL, running, client.app.now())

    def cancel_running(running: list[str]) -> None:
        if has_callbacks and adapter.native.in_atomic_block:
            adapter.after_commit(DeferredCall(store, adapter, "cancellation was not made", cancel, running))
        else:
            _warn(what, "it is running, and its worker would wait for the transaction")
            cancel(*running)

    try:
        loop = None if scope is None else scope.loop
        joined = store_for_changes(store, connection, loop, cancel_running, client.test_transactions)
        if has_callbacks and joined is not store and adapter.native.in_atomic_block:
            adapter.after_commit(JoinedChange(ids or ()))
        return joined
    except (WrongDatabase, NotSupported):
        if has_callbacks and ids is not None:
            return None
        if not has_callbacks or adapter.activity() is not Activity.NONE:
            why = "the store is not in the transaction's database"
            if not client.may_join_outside_tests(connection):
                raise _refusal(what, f"{why}: {_remedy(adapter)}") from None
            _warn(what, why)
    except CannotJoin as error:
        raise _refusal(what, str(error)) from None
    return client.app.store


def _refusal(what: str, why: str) -> ConfigError:
    return ConfigError(f"a rollback of the open transaction would not undo {what}, because {why}")


def _remedy(adapter: object) -> str:
    if isinstance(adapter, Deferring):
        return "make the call before you open the transaction, or change jobs by id, which waits for the commit"
    if hasattr(adapter, "after_commit"):
        return "make the call in transaction.on_commit(…), or change jobs by id, which waits for the commit"
    return "make the call after your commit, outside app.within()"


def _expected(move: Transition, id: str, state: State | None) -> Changed:
    after = state
    if move is Transition.CANCEL and state in WAITING:
        after = State.CANCELLED
    elif move in (Transition.RETRY, Transition.DELETE) and state not in (None, State.RUNNING):
        after = State.QUEUED if move is Transition.RETRY else None
    return Changed(id, state, after)


@lru_cache(16)
def _warn(what: str, why: str) -> None:
    log.warning("%s happens outside the open transaction, so a rollback will not undo it, because %s", what, why)
