"""Durable steps of one attempt: `step`, `sleep`, `gather`, `receive` and `emit` of `CurrentJob`."""

from __future__ import annotations

import inspect
import logging
import math
import threading
import time
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, Any, NoReturn, Protocol, cast

import msgspec
from msgspec.structs import replace

from rota._utils.clock import SECOND, Duration, Micros, machine_now, monotonic, to_duration, to_timestamp
from rota._utils.loops import running_loop
from rota._utils.signatures import read_signature
from rota._utils.threads import in_new_thread, sleep
from rota.codec import Signature
from rota.codec.dates import unfaked
from rota.codec.json_values import check_size, encode_json
from rota.codec.step_errors import TYPES, SavedError, decode_error, encode_error, restore_error, save_error
from rota.codec.typed import value_decoder
from rota.codec.untyped import encode_value
from rota.codec.values import brief
from rota.errors import (
    ArgumentsError,
    ConfigError,
    JobFailed,
    LeaseLost,
    NotSupported,
    StoreError,
    StoreUnavailable,
    WaitTimeout,
)
from rota.execution.caught_errors import Origin, being_handled, is_cancellation, is_running
from rota.execution.inputs import each_link, suspended_if_unavailable
from rota.execution.streams import MAX_PAYLOADS, StreamWriter
from rota.model import AFTER, NEVER, Claimed, Link, NewJob, State, Transition, Waiting
from rota.model.control import Abandon, Halt, Suspend
from rota.model.workflows import Joined
from rota.rules.dependencies import MISSING
from rota.rules.options import check_flag, check_name
from rota.rules.steps import ERROR, GATHER, ONCE, SEEN, SIGNAL, Match, call_keys, match_calls, split_name, stored_name
from rota.stores.base import SignalStore, WorkflowStore
from rota.stores.base.extended import Locked
from rota.stores.base.gates import SIGNALS
from rota.stores.fallback import extended, implements
from rota.tasks.children import Children, children_of
from rota.tasks.parents import Parent
from rota.tasks.saved_steps import read_signal
from rota.tasks.steps import StepScope, Timeout
from rota.tasks.task import Task

if TYPE_CHECKING:  # it imports asyncio
    from rota.execution.replay_order import ReplayOrder

log = logging.getLogger("rota")

_SAVE_SECONDS = 30.0
"""How long saving a step is retried while the store is locked or full. Its function has already run by then."""
_OUTAGE_SECONDS = 3600.0
"""The same while the store cannot be read either."""
_MIN_SLEEP: Micros = SECOND // 100
_START_OVER = "retry it with fresh=True (--fresh) to start over"
_MAX_AFTER = 100
"""The most steps that a saved error is replayed after."""

_calls: ContextVar[tuple[_Call, ...]] = ContextVar("rota_steps", default=())
"""The calls of step functions that are in progress here, outermost first."""


class GatherFailed(JobFailed, Abandon):
    """A job of a `gather` did not succeed. Uncaught, this fails the job at once: another attempt would find the same."""


class SignalTimeout(WaitTimeout, Abandon):
    """The signal of a `receive` did not come in time. Uncaught, this fails the job at once."""


class StepAttempt(Protocol):
    """What steps need of `rota.execution.attempt.Attempt`, which documents it."""

    job: Claimed
    task: Task[..., Any, Any]
    worker: str
    interrupted: bool
    stop_noticed: bool
    finishing: bool
    ended: int | None

    @property
    def stops_for_good(self) -> bool: ...
    def must_stop(self) -> bool: ...
    def disown(self) -> None: ...
    def count_as_first(self) -> None: ...


@dataclass
class _Call:
    """What the steps inside a step's function have done."""

    step: str
    halted: bool = False
    tries: dict[str, int] = field(default_factory=dict)


@dataclass(eq=False)
class _Error:
    """An error of a step, which is saved if the task catches it and goes on."""

    step: str
    name: str
    origin: Origin
    saved: SavedError


class Steps:
    """The steps of a running job. Any thread of the task may use it. Implements `rota.tasks.steps.StepRunner`."""

    def __init__(self, attempt: StepAttempt) -> None:
        self._attempt = attempt
        self._client = attempt.task.client
        self._job = attempt.job
        self._lock = threading.Lock()
        self._used: set[str] = set()
        self._saved: dict[str, str] | None = None
        self._unreached: str | None = None
        """The step that earlier runs saved last, until this run comes to it."""
        self._postponed: set[str] = set()
        """The steps of this run that are saved only with the task's block or transaction."""
        self._joined: set[str] = set()
        """Those of them that were written in a transaction."""
        self._replayed_in_block: set[str] = set()
        """The steps that were replayed in a transaction, which the task may repeat after an error."""
        self._positions: dict[str, int] = {}
        """The order in which earlier runs saved the steps' values."""
        self._returned: dict[str, None] = {}
        """The outermost steps that have returned in this run, in order."""
        self._orders: dict[object, ReplayOrder] = {}
        self._began = monotonic()
        self._tries: Counter[str] = Counter()
        """How often each step has raised in this run."""
        self._unsaved: list[_Error] = []
        self._saved_errors: list[tuple[BaseException, str]] = []
        self._suspensions: dict[str, Origin] = {}
        self._unraised: dict[str, Suspend] = {}
        """The suspensions of concurrent waits for signals, until it is their turn."""
        self._halt: Halt | None = None
        self.writer: StreamWriter | None = None

    def step(
        self, name: str, function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any], connection: object = None
    ) -> Any:
        codec, scope = self._result_codec(name, function), self._client.step_scope(connection, is_async=False)
        with self._using(name):
            caught = self._caught(name)
            self._prepare(name, caught, scope.locks_store())
            if (error := self._saved_error(name)) is not None:
                self._raise_again(name, error)
            if (saved := self._saved_value(name, scope)) is not None:
                return self._decode(name, codec, *saved)
            self._check_may_begin()
            scope.check()
            with self._calling(name), scope.watching():
                value = function(*args, **kwargs)
            if inspect.isawaitable(value):
                if isinstance(value, Coroutine):
                    value.close()  # otherwise Python warns that it was never awaited
                self._fail(ConfigError(f"the function of the step {name!r} is async: write `await job.astep(…)`"))
            new = self._new_step(name, codec, value, caught)
            if self.writer is not None and scope.in_block and not scope.locks_store():
                self.flush()
            with self._calling(name):
                scope.save(new)
            return new.value

    async def astep(
        self, name: str, function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any], connection: object = None
    ) -> Any:
        codec, scope = self._result_codec(name, function), self._client.step_scope(connection, is_async=True)
        with self._using(name):
            caught = self._caught(name)
            if self._saved is None or caught or self._postponed:
                locked = await scope.alocks_store()
                await self._order().in_thread(lambda: self._prepare(name, caught, locked))
            if (error := self._saved_error(name)) is not None:
                await self._araise_again(name, error)
            if (saved := self._saved_value(name, scope)) is not None:
                if self._is_concurrent():
                    await self._order().turn(self._positions.get(name, 0))
                return self._decode(name, codec, *saved)
            self._check_may_begin()
            await scope.acheck()
            with self._cancellable(name):
                with self._calling(name), scope.watching():
                    value = function(*args, **kwargs)
                    if inspect.isawaitable(value):
                        value = await value
                new = self._new_step(name, codec, value, caught)
                if self.writer is not None and scope.in_block and not await scope.alocks_store():
                    await in_new_thread(self.flush)
                with self._calling(name):
                    await scope.asave(new)
            return new.value

    def sleep(self, name: str, until: Duration | datetime) -> None:
        with self._waiting(name) as caught:
            self._sleep(name, until, caught)

    async def asleep(self, name: str, until: Duration | datetime) -> None:
        with self._waiting(name) as caught:
            await in_new_thread(lambda: self._sleep(name, until, caught))

    def gather(self, name: str, task: object, calls: Iterable[Sequence[Any]], timeout: Timeout, fail_fast: bool) -> list[Any]:
        with self._waiting(name) as caught:
            return self._gather(name, task, calls, timeout, fail_fast, caught)

    async def agather(
        self, name: str, task: object, calls: Iterable[Sequence[Any]], timeout: Timeout, fail_fast: bool
    ) -> list[Any]:
        with self._waiting(name) as caught:
            return await in_new_thread(lambda: self._gather(name, task, calls, timeout, fail_fast, caught))

    def receive(self, name: str, kind: object, timeout: Timeout) -> Any:
        with self._waiting(name) as caught:
            decode = self._signal_decoder(name, kind)
            return self._received(name, decode, self._find_signal(name, timeout, caught))

    async def areceive(self, name: str, kind: object, timeout: Timeout) -> Any:
        with self._waiting(name) as caught:
            decode, find = self._signal_decoder(name, kind), partial(self._find_signal, name, timeout, caught)
            found = await (self._find_in_turn(name, find) if self._is_concurrent() else in_new_thread(find))
            return self._received(name, decode, found)

    def emit(self, name: str, value: object) -> None:
        text = encode_value(value, f"the item of the stream {check_name('stream', name)!r}", self._client.max_payload)
        if self._attempt.ended is not None:
            raise LeaseLost(f"the attempt of job {self._job.id} ({self._job.task}) has ended: emit from the task function")
        writer = self.writer or self._open_writer()
        if writer.refused:
            self._lose()
        writer.add(name, text, calls[-1].step if (calls := _calls.get()) else None)

    async def aemit(self, name: str, value: object) -> None:
        if self.writer is None:
            await in_new_thread(self._open_writer)
        self.emit(name, value)

    def flush(self) -> None:
        """Write the emitted items, or end the run."""
        if self.writer is not None:
            self._persist(self.writer.flush)

    def end_streams(self) -> None:
        """Write the last items. A failure is kept in `halt`, so that it hides no error of the task."""
        if self.writer is not None:
            try:
                with suppress(Halt):
                    if not self._attempt.finishing:
                        self.flush()
                with suppress(StoreError):  # the task's transaction may have rolled back
                    self.writer.flush()
            finally:
                self.writer.close()

    def after(self, step: str | None) -> Iterator[Parent]:
        name = AFTER if step is None else check_name("step", step)
        store = self._reader()

        def parents() -> Iterator[Parent]:
            try:
                with suspended_if_unavailable():
                    yield from map(self._client.parent, each_link(store, self._job.id, name))
            except Suspend as suspend:
                self._suspensions.setdefault(AFTER, Origin(suspend))
                raise

        return parents()

    @property
    def halt(self) -> Halt | Suspend | None:
        """What ends this run, whether or not the task function let it pass."""
        first = next(iter(list(self._suspensions.values())), None)
        return self._halt or (None if first is None else cast(Suspend, first.error))

    def last_halt(self) -> Halt | Suspend | None:
        """Like `halt`, once the task function has ended. Of concurrent waits, one that listens must not wait for the others."""
        halt, waits = self.halt, [cast(Suspend, each.error) for each in list(self._suspensions.values())]
        waits += list(self._unraised.values())
        if not isinstance(halt, Suspend) or halt.__cause__ is not None or not any(each.listens for each in waits):
            return halt
        timed = [each.wait for each in waits if not each.parked]
        return Suspend(min(timed, default=0), str(halt), parked=not timed, listens=True)

    def why_final(self, error: BaseException) -> str | None:
        """If every replay would raise this error again, return the advice for the job's reason."""
        if isinstance(error, BaseExceptionGroup) and (found := next(filter(None, map(self.why_final, error.exceptions)), None)):
            return found
        step = next((step for saved, step in self._saved_errors if saved is error), None)
        return step and f"the job went on after this error of the step {step!r}, so the step is not repeated: {_START_OVER}"

    def why_stuck(self) -> str | None:
        """Return advice for a run that ends without a new error of a step, although a step has never got past its error."""
        step = None if self._unsaved else next((step for _, step in self._saved_errors if step not in self._returned), None)
        return step and f"the step {step!r} is not repeated, because the job went on after its error"

    def close(self) -> None:
        """Count the steps that the task's transactions committed, and free the task's variables, to which errors refer."""
        self._unsaved, self._saved_errors = [], []
        if self._attempt.job.attempt > 1:
            with suppress(StoreError):
                self._find_committed()

    def _sleep(self, name: str, until: Duration | datetime, caught: list[_Error]) -> None:
        now = self._now()
        wake = to_timestamp(until, "until") if isinstance(until, datetime) else now + to_duration(until, "until")
        if (saved := self._prepare(name, caught).get(name)) is None:
            self._check_not_stopped()
            self._save(name, msgspec.json.encode({"until": wake}).decode())
        else:
            wake = self._fields(name, saved, "until", "sleep")["until"]
        if wake > now and not self._client.app.eager:
            raise Suspend(max(wake - now, _MIN_SLEEP), f"sleeps in the step {name!r}")

    def _now(self) -> Micros:
        """The job was due, so the store's clock has passed that time even if this machine's has not."""
        return max(self._client.app.now() or machine_now(), self._job.due)

    def _deadline(self, timeout: Timeout) -> Micros:
        if isinstance(timeout, datetime):
            return min(to_timestamp(timeout, "timeout"), NEVER)
        return NEVER if timeout is None else self._now() + to_duration(timeout, "timeout")

    def _begin_wait(self, name: str, deadline: Micros) -> Micros:
        """Save the deadline of a wait under this stored name, or return the one that an earlier run saved."""
        if (saved := (self._saved or {}).get(name)) is not None:
            return self._fields(name, saved, "until", "wait")["until"]
        self._check_not_stopped()
        with suspended_if_unavailable():
            self._signal_store().require(SIGNALS)
        self._save(name, msgspec.json.encode({"until": deadline}).decode())
        return deadline

    def _listen_until(self, deadline: Micros, reason: str) -> None:
        """Suspend the job unless the deadline has passed."""
        if deadline == NEVER:
            raise Suspend(0, reason, parked=True, listens=True)
        if (left := deadline - self._now()) > 0 and not self._client.app.eager:
            raise Suspend(max(left, _MIN_SLEEP), reason, listens=True)

    def _signal_decoder(self, name: str, kind: object) -> Callable[[str], Any]:
        try:
            return value_decoder(kind, f"the signal {name!r}")
        except ArgumentsError as error:
            self._fail(Abandon(str(error)))

    def _find_signal(self, name: str, timeout: Timeout, caught: list[_Error]) -> Link | SavedError:
        """Return the signal, its timeout or the saved error of that, or suspend the job."""
        deadline, stored, store = self._deadline(timeout), stored_name(name, SIGNAL), self._signal_store()
        if self._client.app.eager and deadline == NEVER:
            raise NotSupported(
                f"eager mode cannot wait for the signal {name!r}: pass a timeout, or use rota.testing.fresh_store(app)"
            )
        self._prepare(name, caught)
        if (saved_error := self._saved_error(name)) is not None:
            return saved_error
        if self._tries[name]:
            self._fail(Abandon(f"the wait for the signal {name!r} has timed out for good: wait again under another name"))
        deadline = self._begin_wait(stored, deadline)
        with suspended_if_unavailable():
            if (signal := read_signal(store, self._job.id, stored)) is None:
                self._listen_until(deadline, f"waits for the signal {name!r}")
                self._time_out(store, name)
                signal = read_signal(store, self._job.id, stored)
        if signal is None:  # a fresh retry has dropped it
            self._lose()
        return signal

    async def _find_in_turn(self, name: str, find: Callable[[], Link | SavedError]) -> Link | SavedError:
        """End concurrent waits in the order in which runs first found their signals, so that a race keeps its winner.

        Those without a signal come last, and the task may cancel them before they suspend it.
        """
        order, mark = self._order(), stored_name(name, SEEN)
        outcomes: list[Link | SavedError | Suspend] = []

        def look() -> None:
            try:
                outcomes.append(found := find())
            except Suspend as suspend:
                outcomes.append(suspend)
                return
            assert self._saved is not None
            if isinstance(found, Link) and found.result is not None and mark not in self._saved:
                self._write(mark, "null")
                self._positions[name], self._saved[mark] = len(self._saved), "null"

        with order.held():
            await order.in_thread(look)
        if not isinstance(found := outcomes.pop(), Suspend):
            new_timeout = isinstance(found, Link) and found.result is None
            await order.turn(len(self._saved or ()) if new_timeout else self._positions.get(name, 0))
            return found
        self._unraised[name] = found
        try:
            await order.turn(math.inf)
        finally:
            if not self._suspensions:  # otherwise another wait's suspension may have cancelled it, and its deadline counts
                del self._unraised[name]
        raise found

    def _received(self, name: str, decode: Callable[[str], Any], found: Link | SavedError) -> Any:
        if isinstance(found, SavedError):
            self._raise_again(name, found)
        if found.result is None:
            with self._calling(name):
                raise SignalTimeout(f"the signal {name!r} did not come in time")
        try:
            return decode(found.result)
        except ArgumentsError as error:
            self._fail(Abandon(f"{error}; {_START_OVER}, and send the signal again"))

    def _time_out(self, store: SignalStore, name: str) -> None:
        """Store the timeout in the signal's place, unless the signal is first."""
        self._check_not_stopped()
        link = Link(self._job.id, stored_name(name, SIGNAL), 1, outcome=State.CANCELLED)
        try:
            held = store.add_links(self._attempt.worker, self._job.id, self._job.claim, [link], durable=True)
        except Locked:
            raise Suspend(SECOND, f"an open transaction has sent the signal {name!r}", listens=True) from None
        if not held:
            self._lose()

    def _open_writer(self) -> StreamWriter:
        job, store = self._job, self._client.signal_store()
        with suspended_if_unavailable():
            last = self._signal_store().last_items(job.id) if job.claim > 1 else []
        write = partial(store.add_links, self._attempt.worker, job.id, job.claim, durable=False)
        with self._lock:
            self.writer = self.writer or StreamWriter(job, last, MAX_PAYLOADS * self._client.max_payload, write)
            return self.writer

    def _gather(
        self, name: str, task: object, calls: Iterable[Sequence[Any]], timeout: Timeout, fail_fast: bool, caught: list[_Error]
    ) -> list[Any]:
        children, deadline = children_of(task, self._client), self._deadline(timeout)
        listens = check_flag("fail_fast", fail_fast) or timeout is not None
        saved = self._prepare(name, caught).get(name)
        if (error := self._saved_error(name)) is not None:
            self._raise_again(name, error)
        if listens:
            deadline = self._begin_wait(stored_name(name, GATHER), deadline)
        if saved is None:
            self._check_not_stopped()
            with children.created(calls) as (jobs, values):
                if children.at_most_once:
                    self._write(stored_name(name, ONCE), "null")
                fields = {"jobs": len(jobs), f"task {children.task}": 0} | call_keys(values)  # older workers read only numbers
                self._save(name, msgspec.json.encode(fields).decode(), jobs)
        store = self._reader()
        with suspended_if_unavailable():
            counts = store.waiting([self._job.id], name).get(self._job.id)
            if counts is not None and counts.open:
                self._wait_for_children(name, counts, deadline if listens else None, fail_fast)
            calls = calls if saved is None else list(calls)
            positions = None if saved is None else self._match(name, saved, children, calls)
            links = [] if counts is None else list(each_link(store, self._job.id, name))
            if positions is not None:
                matched = [(links[at], call) for at, call in zip(positions, calls, strict=True)]
                if replaced := self._replace_missing(name, children, matched):  # a gather that listens waits in its next run
                    raise Suspend(0, f"waits for {replaced:,} jobs of the step {name!r}", parked=not listens)
            with self._calling(name):
                if failed := [link for link in links if link.outcome is not State.SUCCEEDED]:
                    raise GatherFailed(
                        f"{len(failed):,} of the {len(links):,} jobs of the step {name!r} did not succeed; "
                        f"job {failed[0].parent} {failed[0].outcome}: {failed[0].reason}"
                        + (" (they run at most once, so retry them yourself first)" if children.at_most_once else "")
                        + (f" (check what it did, and {_START_OVER})" if failed[0].reason == MISSING else "")
                    )
                return [children.result(links[at]) for at in (range(len(links)) if positions is None else positions)]

    def _wait_for_children(self, name: str, counts: Waiting, deadline: Micros | None, fail_fast: bool) -> None:
        """Suspend the job, or cancel the unfinished jobs of its gather and raise. Return if there are none after all."""
        jobs = f"{counts.open:,} of the {counts.total:,} jobs of the step {name!r}"
        if deadline is None:
            raise Suspend(0, f"waits for {jobs}", parked=True)
        links = each_link(self._reader(), self._job.id, name) if fail_fast and counts.failed else ()
        failed = next((each for each in links if each.outcome not in (None, State.SUCCEEDED) and each.reason != MISSING), None)
        if failed is None:
            self._listen_until(deadline, f"waits for {jobs}")
        if unfinished := [each.parent or "" for each in each_link(self._reader(), self._job.id, name) if each.outcome is None]:
            self._check_not_stopped()
            self._client.change(Transition.CANCEL, unfinished)
            why = "the timeout has passed" if failed is None else f"job {failed.parent} {failed.outcome}: {failed.reason}"
            with self._calling(name):
                raise GatherFailed(f"{jobs} were cancelled, because {why}")

    def _replace_missing(self, name: str, children: Children, calls: list[tuple[Link, Sequence[Any]]]) -> int:
        """Enqueue the calls again whose jobs a manual retry found pruned or deleted, and return how many.

        Nothing is known of what those jobs did, so a call is not repeated if it could lead to a job that runs at most once.
        """
        missing = {link.n: call for link, call in calls if link.reason == MISSING}
        if (
            not missing
            or self._client.may_run_at_most_once(children.task)
            or not implements(self._client.workflow_store(), "replace_children")
        ):
            return 0
        self._check_not_stopped()
        with children.created(list(missing.values())) as (jobs, _):
            new = dict(zip(missing, jobs, strict=True))
            if not extended(self._client.app.lazy_store.open()).replace_children(
                self._attempt.worker, self._job.id, self._job.claim, name, new, self._client.app.now()
            ):
                self._lose()
        return len(new)

    def _match(self, name: str, saved: str, children: Children, calls: Iterable[Sequence[Any]]) -> list[int]:
        """Return the index of each call's job. Fail the job unless these are the calls that an earlier run enqueued."""
        keys = self._fields(name, saved, "jobs", "gather")
        count, values = keys.pop("jobs"), children.values(calls)
        advice = "compute the calls in a step, so that every run has the same"
        if not keys:  # earlier releases saved only the number
            match = Match(list(range(len(values)))) if len(values) <= count else None
        elif keys.pop(f"task {children.task}", None) is None:
            match = None
        else:
            match = match_calls(keys, values, machine_now())
            if (match is None or match.changed) and children.equal(calls, each_link(self._reader(), self._job.id, name)):
                match = Match(list(range(count)))
        # Without results, a call that has dropped out, perhaps because its job did its work, misleads nobody.
        if match is None or (len(values) < count and children.keeps_result is not False):
            self._fail(
                Abandon(
                    f"the step {name!r} enqueued {count:,} calls, and this run passes {len(values):,} that are not the same: "
                    f"{advice}, and {_START_OVER}"
                )
            )
        if match.changed:
            log.warning(
                "job %s (%s): an argument of the step %r has changed in every call; the results are for the old values: %s",
                *(self._job.id, self._job.task, name, advice),
            )
        return match.positions

    @contextmanager
    def _using(self, name: str) -> Iterator[None]:
        """Reserve a step's name for this run, and remember a suspension. If the block raises, the step may be tried again."""
        check_name("step", name)
        with self._lock:
            if name in self._used:
                self._fail_for_repeat(name)
            self._used.add(name)
        suspended = self._suspensions.pop(name, None)
        try:
            yield
        except BaseException as error:
            self._used.discard(name)
            if isinstance(error, Suspend):
                suspended = Origin(error)
            if suspended is not None and not any(each.error is error for each in list(self._suspensions.values())):
                self._suspensions[name] = suspended
            for call in _calls.get() if isinstance(error, Suspend | Halt) else ():
                call.halted = True
            raise
        finally:
            if name == self._unreached:
                self._unreached = None
        if not _calls.get():
            self._returned[name] = None
        if name in self._postponed:
            self._used.discard(name)  # after a rollback, the task may run it again

    @contextmanager
    def _waiting(self, name: str) -> Iterator[list[_Error]]:
        """Begin a step that waits, and yield the errors to save first. Concurrent ones may begin after one has suspended."""
        with self._using(name):
            for origin in list(self._suspensions.values()):
                if origin.was_caught(self._attempt.task.function, waits=True):
                    raise origin.error
            try:
                self._replayed_in_block.clear()
                yield self._caught(name, waits=True)
            except Exception as error:
                for unsaved in self._unsaved:
                    if unsaved.origin.error is error:
                        unsaved.origin = Origin(error)  # it may have come from a helper thread
                raise

    @contextmanager
    def _calling(self, name: str) -> Iterator[None]:
        """Remember the error of a step's function. A function that was stopped or suspended has neither error nor value."""
        call = _Call(name)
        token = _calls.set((*_calls.get(), call))
        try:
            yield
        except Exception as error:
            if self._attempt.interrupted or self._attempt.stop_noticed:
                self._stop(error)
            if not (call.halted and self.halt):
                self._remember(name, error, replace(save_error(error), inner_tries=dict(call.tries)))
                raise
        finally:
            with suppress(ValueError):  # the garbage collector closes an abandoned coroutine in another context
                _calls.reset(token)
        if call.halted and (halt := self.halt) is not None:
            raise halt

    @contextmanager
    def _cancellable(self, name: str) -> Iterator[None]:
        """Remember the cancellation of an async step like an error, unless the job is going to resume there."""
        try:
            yield
        except BaseException as error:
            if is_cancellation(error) and (not self._attempt.interrupted or self._attempt.stops_for_good):
                self._remember(name, error, SavedError([("", "CancelledError")], "", cancelled=not self._attempt.interrupted))
            raise

    def _remember(self, step: str, error: BaseException, saved: SavedError) -> None:
        after = list(self._returned)[-_MAX_AFTER:] if self._is_concurrent() else []
        saved = replace(saved, seconds=monotonic() - self._began, after=after)
        with self._lock:
            self._unsaved.append(_Error(step, stored_name(step, ERROR, self._tries[step]), Origin(error), saved))
        self._count_try(step, saved)

    def _count_try(self, step: str, saved: SavedError) -> None:
        """Note that a step has raised, or would have if its function had been called."""
        for name, tries in (saved.inner_tries | {step: self._tries[step] + 1}).items():
            self._tries[name] = tries
            for call in _calls.get():
                call.tries[name] = tries
        self._used -= self._replayed_in_block
        self._replayed_in_block = set()

    def _caught(self, step: str, *, waits: bool = False) -> list[_Error]:
        """Return the unsaved errors that the task has caught, now that this step begins."""
        if not self._unsaved or self.halt:
            return []
        function = self._attempt.task.function
        caught = [each for each in list(self._unsaved) if each.step == step or each.origin.was_caught(function, waits=waits)]
        for handled in being_handled():  # the replay of a timeout need not wait for it
            for each in caught:
                if each.saved.cancelled and isinstance(handled, TimeoutError) and handled.__cause__ is each.origin.error:
                    each.saved = replace(each.saved, classes=[("builtins", "TimeoutError")], cancelled=False)
        return caught

    def _is_concurrent(self) -> bool:
        """Return whether this is a coroutine other than the task function's own."""
        return running_loop() is not None and not is_running(self._attempt.task.function)

    def _order(self) -> ReplayOrder:
        from rota.execution.replay_order import ReplayOrder

        if (loop := running_loop()) not in self._orders:
            self._orders[loop] = ReplayOrder()
        return self._orders[loop]

    def _prepare(self, step: str, caught: list[_Error], locked: bool = False) -> dict[str, str]:
        """Return the saved steps, after saving the caught errors. If the task has `locked` the store, they wait."""
        with suspended_if_unavailable():
            if self._saved is None:
                saved = self._read()
                with self._lock:
                    if self._saved is None:
                        self._unreached = split_name(next(reversed(saved)))[0] if saved else None
                        self._positions = {split_name(name)[0]: position for position, name in enumerate(saved)}
                        self._saved = saved
            if not locked:
                self._save_errors(caught)
                if step in self._postponed or self._attempt.job.attempt > 1:
                    self._find_committed()
        return self._saved

    def _read(self) -> dict[str, str]:
        return {link.name: link.result or "null" for link in self._reader().steps(self._job.id)}

    def _reader(self) -> WorkflowStore:
        """Return the store to read. A job that runs at most once cannot be suspended for an outage, so it waits."""
        store = self._client.workflow_store()
        return cast(WorkflowStore, _Patient(store, self._attempt)) if self._attempt.task.at_most_once else store

    def _signal_store(self) -> SignalStore:
        """Like `_reader`. Raises `NotSupported` if the store lacks signals."""
        self._client.signal_store()
        return cast(SignalStore, self._reader())

    def _find_committed(self) -> None:
        if self._postponed and self._saved is not None:
            for name, text in self._read().items():
                if name not in self._saved and split_name(name)[0] in self._postponed and split_name(name)[1] != ERROR:
                    self._record(name, text)

    def _saved_value(self, step: str, scope: StepScope) -> tuple[str, str] | None:
        """Return the tag and the JSON of a step's value."""
        saved = self._saved or {}
        found = next(((tag, saved[name]) for tag in ("", *TYPES) if (name := stored_name(step, tag)) in saved), None)
        if found is not None and step in self._postponed:
            self._fail_for_repeat(step)
        if found is not None and scope.in_block:
            self._replayed_in_block.add(step)
        return found

    def _saved_error(self, step: str) -> SavedError | None:
        text = (self._saved or {}).get(stored_name(step, ERROR, self._tries[step]))
        return None if text is None else decode_error(text)

    def _raise_again(self, step: str, saved: SavedError) -> NoReturn:
        error = restore_error(saved)
        self._count_try(step, saved)
        self._saved_errors.append((error, step))
        raise error

    async def _araise_again(self, step: str, saved: SavedError) -> NoReturn:
        """Replay an error after the steps that had returned before it. A cancelled step waits until it is cancelled again."""
        deadline = monotonic() + saved.seconds + 1
        try:
            if self._is_concurrent():
                await self._order().turn(max((self._positions.get(name, -1) for name in saved.after), default=-1) + 0.5)
            while (saved.cancelled or not self._returned.keys() >= set(saved.after)) and monotonic() < deadline:
                await sleep(0.005)
        except BaseException:
            self._count_try(step, saved)
            raise
        self._raise_again(step, saved)

    def _check_may_begin(self) -> None:
        """Raise unless a step's function may be called. A job that is cancelled for good may still clean up."""
        if (halt := self.halt) is not None:
            raise halt
        if not (self._attempt.stops_for_good and any(map(is_cancellation, being_handled()))):
            self._check_not_stopped()

    def _check_not_stopped(self) -> None:
        if self._halt is not None:
            raise self._halt
        if self._attempt.must_stop():
            self._stop()

    def _stop(self, cause: BaseException | None = None) -> NoReturn:
        self._attempt.stop_noticed = True
        self._halt = self._halt or Halt(f"the attempt of job {self._job.id} ({self._job.task}) must stop")
        raise self._halt from cause

    def _fail(self, error: Exception) -> NoReturn:
        """End the run with an error that the task must not mistake for one of a step's function."""
        self._halt = self._halt or Halt(str(error), error)
        raise self._halt from error

    def _fail_for_repeat(self, name: str) -> NoReturn:
        self._fail(
            Abandon(
                f"{self._job.task} uses the step name {name!r} twice: give each step its own, in a loop with the index "
                "or the item's id in it"
            )
        )

    def _new_step(self, name: str, codec: Signature, value: object, caught: list[_Error]) -> _NewStep:
        tag = ""
        try:
            try:
                text = codec.encode_result(value)
            except ArgumentsError:
                if not (tag := next((tag for tag, kind in TYPES.items() if unfaked(type(value)) is kind), "")):
                    raise
                text = encode_json(value).decode()
            check_size(text.encode(), self._client.max_payload, "its value")
        except ArgumentsError as error:  # another attempt would repeat the function's effects and fail again
            problem = str(error).replace("annotate the parameter", "annotate the function's result")
            self._fail(Abandon(f"the step {name!r} ran, but its value cannot be saved: {problem}"))
        return _NewStep(self, stored_name(name, tag), text, self._decode(name, codec, tag, text), caught)

    def _save_errors(self, caught: list[_Error]) -> None:
        for error in caught:
            if error in self._unsaved:
                self._write(error.name, encode_error(error.saved).decode())
                self._saved_errors.append((error.origin.error, error.step))
                with self._lock, suppress(ValueError):
                    self._unsaved.remove(error)

    def _save(self, name: str, text: str, children: Sequence[NewJob] = ()) -> None:
        if name in (self._saved or ()):  # in one block, which saves its steps at its end
            self._fail_for_repeat(split_name(name)[0])
        self._write(name, text, children)
        self._record(name, text)

    def _write(self, name: str, text: str, children: Sequence[NewJob] = ()) -> None:
        job, store = self._job, self._client.workflow_store()
        self.flush()
        self._persist(
            lambda: store.save_step(self._attempt.worker, job.id, job.claim, name, text, children, self._client.app.now())
        )

    def _persist(self, write: Callable[[], bool]) -> None:
        """Repeat a write until the store takes it. `write` returns whether the attempt still owns the job."""
        began = locked_since = monotonic()
        wait = 0.05
        while True:
            try:
                held = write()
                break
            except StoreUnavailable as error:
                if self._attempt.interrupted:
                    self._stop(error)
                if not self._is_readable():
                    locked_since = monotonic()
                now = monotonic()
                if error.for_good or now >= locked_since + _SAVE_SECONDS or now >= began + _OUTAGE_SECONDS:
                    self._fail(error)
            except StoreError as error:
                self._fail(error)
            time.sleep(wait)
            wait = min(wait * 2, 1.0)
        if not held:
            self._lose()

    def _is_readable(self) -> bool:
        with suppress(StoreUnavailable):
            self._client.workflow_store().links(self._job.id, 1, AFTER)
            return True
        return False

    def _lose(self) -> NoReturn:
        self._attempt.disown()
        self._stop()

    def _record(self, name: str, text: str) -> None:
        """Note that a new step is stored. The job has made progress, so its attempts count from this one."""
        assert self._saved is not None
        self._saved[name] = text
        job, store = self._attempt.job, self._client.workflow_store()
        # A job whose step names differ in every run never gets further, and must run out of attempts.
        if (
            job.attempt > 1
            and self._unreached is None
            and not self._attempt.interrupted
            and implements(store, "reset_attempts")
        ):
            with suppress(StoreError):
                extended(self._client.app.lazy_store.open()).reset_attempts(self._attempt.worker, job.id, job.claim)
                self._attempt.count_as_first()

    def _result_codec(self, name: str, function: Callable[..., Any]) -> Signature:
        """Return the codec for a step's value, by the function's return annotation. It is checked before the function runs."""
        if not callable(function):
            self._fail(
                ConfigError(f"the step {name!r} got {brief(function)}: pass a function and its arguments, without calling it")
            )
        try:
            read_signature(function)
        except (TypeError, ValueError):  # some built-in functions have none
            return Signature(lambda: None)
        codec = Signature(function)
        try:
            codec.check_result()
        except ArgumentsError as error:
            self._fail(Abandon(f"the value of the step {name!r} could not be saved: {error}"))
        return codec

    def _decode(self, name: str, codec: Signature, tag: str, text: str) -> Any:
        try:
            return msgspec.json.decode(text, type=TYPES[tag]) if tag else codec.decode_result(text)
        except ArgumentsError as error:
            self._fail(Abandon(f"the saved value of the step {name!r} cannot be read: {error}; give a changed step a new name"))

    def _fields(self, name: str, saved: str, required: str, kind: str) -> dict[str, int]:
        fields: dict[str, int] = {}
        with suppress(msgspec.MsgspecError):
            fields = msgspec.json.decode(saved, type=dict[str, int])
        if required not in fields:
            self._fail(Abandon(f"the saved step {name!r} is not a {kind}: give a changed step a new name"))
        return fields


class _Patient:
    """Repeats the calls to a store while that is unavailable, until the attempt must stop."""

    def __init__(self, store: WorkflowStore, attempt: StepAttempt) -> None:
        self._store = store
        self._attempt = attempt

    def __getattr__(self, name: str) -> Callable[..., object]:
        def call(*args: object, **kwargs: object) -> object:
            deadline = monotonic() + _OUTAGE_SECONDS
            while True:
                try:
                    return getattr(self._store, name)(*args, **kwargs)
                except StoreUnavailable as error:
                    if error.for_good or isinstance(error, Locked) or self._attempt.must_stop() or monotonic() >= deadline:
                        raise
                time.sleep(0.5)

        return call


class _NewStep:
    """A step whose function has returned. Implements `rota.tasks.steps.NewStep`."""

    def __init__(self, steps: Steps, name: str, text: str, value: object, caught: list[_Error]) -> None:
        self._steps = steps
        self._name = name
        self._text = text
        self._caught = caught
        self.value = value
        """The value as a replay will get it."""
        self.claim = (steps._attempt.worker, steps._job.id, steps._job.claim)

    @property
    def links(self) -> list[tuple[str, str]]:
        errors = [(each.name, encode_error(each.saved).decode()) for each in self._caught if each in self._steps._unsaved]
        return [*errors, (self._name, self._text)]

    def save(self) -> None:
        self._steps._save_errors(self._caught)
        self._steps._save(self._name, self._text)

    async def asave(self) -> None:
        await self._steps._order().in_thread(self.save)

    def postponed(self) -> None:
        self._steps._postponed.add(split_name(self._name)[0])

    def joined(self, result: Joined) -> None:
        steps, step = self._steps, split_name(self._name)[0]
        if result is Joined.LOST:
            steps._lose()
        if result is Joined.EXISTS:
            if step in steps._joined:
                steps._fail_for_repeat(step)
            raise Suspend(_MIN_SLEEP, f"an earlier attempt has just committed the step {step!r}")
        steps._joined.add(step)
        self.postponed()
