"""Finds the branches of a run, and whether one of them is busy.

A branch is busy if it waits neither for Rota nor for another branch. A "flow" is an asyncio task or a thread. This module does
not import asyncio, so it tells objects apart by their attributes: an asyncio task has `get_coro`, and tasks and futures have
`done`.
"""

from __future__ import annotations

import sys
import sysconfig
import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Container, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain
from types import FrameType
from typing import Any, Protocol, cast
from weakref import WeakKeyDictionary

from rota._introspection import blocking
from rota._utils.threads import current_thread_or_task, is_thread
from rota.execution.context_marks import Copies, number_in
from rota.execution.stacks import gc_paused, outermost_first
from rota.tasks.current_job import CurrentJob, attempt_of, entered
from rota.tasks.task import Task

Frames = tuple[FrameType, ...]
_MOVED_ON = (AttributeError, LookupError, RuntimeError, TypeError, ValueError)
"""The errors that inspecting a branch can raise if the branch keeps running meanwhile."""


class _ObservedAttempt(Protocol):
    thread_or_task: object
    task: Task[..., Any, Any]


@dataclass
class Survey:
    """A snapshot of a run's branches.

    If two consecutive snapshots are equal and show no busy branch, then no branch can make progress.
    """

    busy_at: str | None = None
    """The source line that a busy branch is running, or `None` if no branch is busy."""
    idle: set[object] = field(default_factory=set)
    """The asyncio tasks and threads that are not busy, and the futures and locks that they wait for."""
    loops: set[Any] = field(default_factory=set)
    """The event loops of those tasks. A future's callbacks run only in the next turn of its loop."""
    in_transit: bool = False
    """Whether a pool has given work to a thread that has not woken yet. Nothing shows which job that work belongs to."""


class Activity:
    """Keeps track of a run's branches, and takes snapshots of them. The caller holds the run's lock.

    A branch is an asyncio task or a thread that has the job or its context, or that another branch waits for.
    """

    def __init__(self, attempt: _ObservedAttempt, is_leftover: Callable[[Context], bool], step: Callable[[], object]) -> None:
        """`is_leftover` returns whether a context belongs to a step that has ended. `step` returns the caller's step, if any.

        Work that such a step has left running does not count as a branch, because a replay would not start that work.
        """
        self._attempt = attempt
        self._is_leftover = is_leftover
        self._step = step
        self._copies = Copies()
        self._callers: WeakKeyDictionary[Any, None] = WeakKeyDictionary()
        """The branches that have made calls, the latest last."""
        self.paused: set[object] = set()
        """The asyncio tasks and threads that are blocked in Rota."""
        self._entered: dict[object, list[object]] = {}
        """By paused asyncio task, what it has entered with `async with`. `may_call` asks the task's loop to fill this in."""

    def note_caller(self, flow: object) -> None:
        """Remember a branch, other than the task function, that calls a step or a wait. Call this from that branch.

        A pool's thread is a branch only while it works for its current future, so the future is remembered instead.
        """
        future = blocking.served_future(outermost_first(sys._getframe())) if is_thread(flow) else None
        branch = future or flow
        self._callers.pop(branch, None)
        self._callers[branch] = None

    def earlier_tasks(self) -> Container[object] | None:
        """Return the asyncio tasks that exist now, without reading the loop's tasks. `None` if the job has other tasks.

        The result also contains a later task that lacks the job's context.
        """
        return _EarlierTasks(self._copies.number) if self._is_only_task() else None

    def _is_only_task(self) -> bool:
        """Return whether the caller is an async task function, outside steps, and no other asyncio task has its context."""
        flow = current_thread_or_task()
        return flow is self._attempt.thread_or_task and not is_thread(flow) and self._step() is None and self._copies.are_gone()

    @contextmanager
    def pausing(self, flow: object) -> Iterator[None]:
        """Count this asyncio task or thread as blocked in Rota for the duration of the block."""
        self.paused.add(flow)
        try:
            yield
        finally:
            self.paused.discard(flow)
            self._entered.pop(flow, None)

    @gc_paused
    def survey(self, waiting: Collection[object], *, whole: bool = False) -> Survey:
        """Take a snapshot, given the branches that are `waiting` for Rota. Unless `whole`, stop at the first busy branch."""
        return self._walk(waiting, sys._getframe(1), whole=whole).close()

    @gc_paused
    def may_call(self) -> bool:
        """Return whether some branch is busy, and so may yet call a step.

        A branch does not count as busy if it only queues for a semaphore whose holder is blocked in Rota.
        """
        paused = self.paused.copy()
        for task in (each for each in paused - self._entered.keys() if hasattr(each, "get_loop")):
            with suppress(RuntimeError):  # its loop is closed
                cast(Any, task).get_loop().call_soon_threadsafe(self._note_entered, task, context=Context())
        # A paused asyncio task holds each semaphore or lock that it has entered with `async with`.
        held = [manager for managers in list(self._entered.values()) for manager in managers]
        return self._walk(paused, sys._getframe(1), whole=False, held=held).close().busy_at is not None

    def _note_entered(self, task: object) -> None:
        """Runs on the task's loop, because a task's context managers can be read only while it is suspended."""
        if task in self.paused:
            self._entered[task] = blocking.entered_by(task)

    @gc_paused
    def raise_in_joiners(self, flows: Collection[object], error: BaseException) -> set[object]:
        """Raise the error that ends the run in the branches that await these `flows`, which are about to raise it themselves.

        Returns both the `flows` and the branches that await them.
        """
        walk = self._walk(flows, sys._getframe(1), whole=True)
        reached = walk.raise_in_joiners(error)
        walk.close()
        return reached

    def _walk(self, waiting: Collection[object], caller: FrameType, *, whole: bool, held: Collection[object] = ()) -> _Walk:
        walk = _Walk(self._attempt, waiting, caller, self._is_leftover)
        walk.held = held
        is_only_task = self._is_only_task()
        tasks = () if is_only_task else walk.tasks()
        for branch in chain([self._attempt.thread_or_task], reversed(list(self._callers)), walk.threads(), tasks):
            walk.visit(branch)
            if walk.survey.busy_at is not None and not whole:
                break
        if is_only_task and len(walk.survey.idle) <= 1:
            walk.survey.loops.clear()  # no callback can wake a branch
        return walk


class _EarlierTasks:
    """The asyncio tasks that the job has not started since its context got the mark with this number."""

    def __init__(self, number: int) -> None:
        self._number = number

    def __contains__(self, task: object) -> bool:
        return not is_thread(task) and number_in(blocking.context_of(task)) < self._number


class _Walk:
    """Takes one snapshot, by following what each branch waits for."""

    def __init__(
        self, attempt: _ObservedAttempt, waiting: Collection[object], caller: FrameType, is_leftover: Callable[[Context], bool]
    ) -> None:
        self._is_leftover = is_leftover
        self._caller = caller
        self.survey = Survey()
        self.held: Collection[object] = ()
        """The context managers that paused asyncio tasks hold. A branch that waits to acquire one of them counts as idle."""
        self._attempt = attempt
        self._package = (getattr(attempt.task.function, "__module__", None) or "").partition(".")[0]
        self._waiting = waiting
        self._visited: set[object] = set()
        self._joiners: defaultdict[object, list[Any]] = defaultdict(list)
        """By task, thread, future or lock, the "joiners" that wait for it."""

    def visit(self, branch: object) -> None:
        """Add a branch to the snapshot, and then everything that the branch waits for, directly or indirectly."""
        # Each entry has an asyncio task, thread, future or lock, and the frames of the branch that waits for it.
        to_visit: list[tuple[Any, Frames]] = [(branch, ())]
        while to_visit:
            current, joiner_frames = to_visit.pop()
            if current in self._visited or _has_ended(current):
                continue
            self._visited.add(current)
            frames = self._frames(current)
            awaited = None
            with suppress(*_MOVED_ON):
                self._visited.update(blocking.relays(frames))
                awaited = self._awaited(current, frames)
            if awaited is None:
                self.survey.busy_at = self.survey.busy_at or self._line((*joiner_frames, *frames))
            else:
                self.survey.idle.add(current)
                to_visit += [(target, frames or joiner_frames) for target in awaited]
                for target in awaited:
                    self._joiners[target].append(current)

    def close(self) -> Survey:
        """Return the snapshot, and clear this object.

        The frames that were read refer to this object. That reference cycle would keep the task's variables alive.
        """
        survey = self.survey
        vars(self).clear()
        return survey

    def threads(self) -> Iterator[object]:
        """Yield the threads, and the futures of pools, that were given the job or its context."""
        pools = blocking.pool_threads()
        # Read the queues before the threads, because an item moves from a queue to a thread and could otherwise be missed.
        queued = [item for queue in set(pools.values()) for item in blocking.queued_items(queue)]
        taken = {thread: blocking.taken_item(self._stack(thread)) for thread in pools}
        # Count each pool's threads that have no item. If the pool itself counts fewer idle threads, then it has assigned an
        # item to a thread that has not taken the item yet.
        free = Counter(blocking.pool_of(self._stack(thread)) for thread, item in taken.items() if item is None)
        self.survey.in_transit = any(blocking.idle_threads(pool) < count for pool, count in free.items() if pool is not None)

        items = (*queued, *filter(None, taken.values()))
        yield from (item.future for item in items if item.future not in self._visited and self._has_job(item))

        others = (each for each in threading.enumerate() if each not in pools and not each.name.startswith("rota-"))
        yield from (each for each in others if each is not threading.main_thread() and self._has_job(each))

    def tasks(self) -> Iterator[object]:
        """Yield the asyncio tasks that run in the job's context."""
        for loop in list(self.survey.loops):
            yield from (task for task in _all_tasks(loop) if self._is_job(blocking.context_of(task)))

    def raise_in_joiners(self, error: BaseException) -> set[object]:
        """Raise `error` in each branch that waits, even indirectly, for one in `_waiting`. Return both kinds of branch."""
        left = list(self._waiting)
        reached = set(self._waiting)
        while left:
            joiners = [each for each in self._joiners.pop(left.pop(), ()) if each not in reached]
            reached.update(joiners)
            left += joiners
            for each in joiners:
                with suppress(*_MOVED_ON):
                    if is_thread(each):
                        blocking.raise_in_thread(self._frames(each), error)
                    elif hasattr(each, "get_coro"):
                        blocking.raise_in_task(each, error)
        return reached

    def _has_job(self, work: object) -> bool:
        """Return whether a thread or a pool's work item refers to the job or to the job's context."""
        return any(map(self._is_job, blocking.nearby(work)))

    def _is_job(self, value: Any) -> bool:
        """Return whether the value is this attempt's `CurrentJob`, or a context that has it and belongs to no ended step."""
        job = entered(value) if type(value) is Context and not self._is_leftover(value) else value
        return type(job) is CurrentJob and attempt_of(job) is cast(object, self._attempt)

    def _frames(self, each: Any) -> Frames:
        if hasattr(each, "get_coro"):
            self.survey.loops.add(each.get_loop())
            return tuple(blocking.task_frames(each))
        if not is_thread(each) or each in self._waiting:
            return ()
        frames = self._stack(each)
        # The task's thread may belong to the application, as in `drain`. Drop the frames outside the call of the task.
        perform_at = [at for at, frame in enumerate(frames) if frame.f_globals.get("__name__") == "rota.execution.perform"]
        if perform_at and each is self._attempt.thread_or_task:
            return tuple(frames[perform_at[-1] :])
        return tuple(frames)

    def _awaited(self, each: Any, frames: Frames) -> list[Any] | None:
        """Return the objects that must all be idle for `each` to be idle, or `None` if `each` is busy."""
        if each in self._waiting:
            return []
        if not (is_thread(each) or hasattr(each, "done")):
            return []  # a lock or an event that only other branches release
        if is_thread(each):
            return blocking.joined_by_thread(frames)
        if not hasattr(each, "get_coro"):  # a future, and no asyncio task
            return blocking.joined_by_future(each) or self._threads_for(each)
        # `_fut_waiter` is the future on which an asyncio task is suspended. Without a pending one, the task can run.
        if (waiter := each._fut_waiter) is None or waiter.done():
            return None
        self.survey.idle.add(waiter)
        if (lock := blocking.awaited_lock(frames)) is not None and any(lock is held for held in self.held):
            return []
        return blocking.joined_by_task(frames) or [waiter]

    def _threads_for(self, future: object) -> list[object] | None:
        """Return the thread that works for a future. If the future is queued in a full pool, return all the pool's threads."""
        if future in self._executors:
            return [self._executors[future]]
        return list(self._queued[future]._threads) if future in self._queued else None

    def _stack(self, thread: threading.Thread) -> list[FrameType]:
        if thread is threading.current_thread():
            return outermost_first(self._caller)
        return outermost_first(self._innermost.get(thread.ident or 0))

    @cached_property
    def _innermost(self) -> dict[int, FrameType]:
        return sys._current_frames()

    @cached_property
    def _executors(self) -> dict[object, Any]:
        """By future, the thread that works for it, or the task of `async_to_sync`."""
        served = [(blocking.served_future(self._stack(each)), each) for each in threading.enumerate()]
        for loop in {cast(Any, each).get_loop() for each in self._waiting if hasattr(each, "get_coro")}:
            served += [(blocking.served_future(blocking.task_frames(each), by_task=True), each) for each in _all_tasks(loop)]
        return {future: executor for future, executor in served if future is not None}

    @cached_property
    def _queued(self) -> dict[object, Any]:
        """By queued future, its pool. Only pools whose threads are all working are included."""
        working = set(filter(is_thread, self._executors.values()))
        pools = {blocking.pool_of(self._stack(thread)) for thread in working} - {None}
        full = [pool for pool in pools if len(working & pool._threads) >= pool._max_workers]
        return {item.future: pool for pool in full for item in blocking.queued_items(pool._work_queue)}

    def _line(self, frames: Frames) -> str:
        """Describe the innermost frame of the application's own code, or else the outermost frame of a library."""
        libraries = tuple(map(sysconfig.get_path, ("stdlib", "purelib", "platlib")))
        frames = tuple(each for each in frames if _package(each) not in ("rota", "threading", "concurrent"))
        own = [each for each in frames if _package(each) == self._package or not each.f_code.co_filename.startswith(libraries)]
        if not frames:
            return "an unknown line"
        frame = own[-1] if own else frames[0]
        return f"{frame.f_code.co_filename}, line {frame.f_lineno}, in {frame.f_code.co_name}"


def _all_tasks(loop: object) -> set[Any]:
    return sys.modules["asyncio"].all_tasks(loop)  # type: ignore[no-any-return]


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _has_ended(each: Any) -> bool:
    if is_thread(each):
        return not each.is_alive()
    if not hasattr(each, "done"):  # a lock or an event
        return False
    if each.done():
        return True
    return hasattr(each, "get_coro") and not each.get_loop().is_running()
