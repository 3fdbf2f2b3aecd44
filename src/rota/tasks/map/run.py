"""`Task.map`: enqueues a job for each item, a window at a time, and collects their results."""

from __future__ import annotations

import logging
import math
import sys
import time
from collections.abc import AsyncGenerator, Generator, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from itertools import islice
from typing import Any

from rota._introspection.mistakes.call_forms import discards_map
from rota._utils.clock import SECOND, monotonic, to_duration
from rota._utils.progress_bar import ProgressBar
from rota.codec.values import brief
from rota.errors import ArgumentsError, ConfigError, RotaError, StoreUnavailable, WaitTimeout
from rota.model import JobRow, State
from rota.model.states import WAITING
from rota.rules.options import Options, check_flag
from rota.tasks.current_job import attempt_of, running_job
from rota.tasks.job import Job, not_found
from rota.tasks.map.items import Item, Items
from rota.tasks.map.sender import MappedTask, Sender
from rota.tasks.row_calls import NewJobOf, RowCalls

log = logging.getLogger("rota")

_MIN_POLL, _MAX_POLL = 0.005, 0.5
_MAX_READ_TIME = 1.0
"""Seconds of reading a slow iterable after which the results so far are yielded."""
_SLOW_AFTER = 5.0
"""Seconds without a result after which the oldest unfinished job counts as holding up the others."""
_EXPLAIN_AFTER = 10.0
"""Seconds without a result after which the log says why that job is not running."""
_MAX_WINDOWS = 100
"""The most outcomes that are kept behind such a job, as a multiple of `buffersize`."""

Pair = tuple[Any, Any]
"""An item and its result."""


class Window:
    """The items that have been read and whose outcomes have not been yielded, by position."""

    def __init__(self, size: int, ordered: bool) -> None:
        self._size, self._ordered = size, ordered
        self._items: dict[int, Any] = {}
        self._outcomes: dict[int, tuple[Any, RotaError | None]] = {}
        self.read = self.failed = 0

    def __len__(self) -> int:
        return len(self._items)

    @property
    def unfinished(self) -> int:
        return len(self._items) - len(self._outcomes)

    def to_read(self, is_held_up: bool) -> int:
        """Return how many items to read now. They are read in bulk, unless the workers may have nothing left."""
        if is_held_up:
            return min(self._size - self.unfinished, self._size * _MAX_WINDOWS - len(self))
        free = self._size - len(self)
        return 0 if self.unfinished and free < self._size / 4 else free

    def add(self, item: Item) -> int:
        """Return the item's position. A dict is copied, because an iterable may change and yield the same one again."""
        values = tuple(dict(each) if isinstance(each, dict) else each for each in item)
        self._items[self.read] = values[0] if len(values) == 1 else values
        self.read += 1
        return self.read - 1

    def finish(self, position: int, result: Any, error: RotaError | None) -> None:
        if error is not None:
            self.failed += 1
            error.args = (f"item {position + 1}: {error}",)
        self._outcomes[position] = result, error

    def next_ready(self) -> int | None:
        """Return the position of the outcome to yield next, if it is there."""
        position = self.read - len(self) if self._ordered else next(iter(self._outcomes), None)
        return position if position in self._outcomes else None

    def take(self, position: int) -> tuple[Any, Any, RotaError | None]:
        return self._items.pop(position), *self._outcomes.pop(position)


class Pace:
    """When to poll: soon after a job has finished, and less often while none does."""

    def __init__(self, timeout: float) -> None:
        self.deadline = monotonic() + timeout
        self._pause, self._poll_at = _MIN_POLL, 0.0

    def until_poll(self) -> float:
        return max(0.0, min(self._poll_at, self.deadline) - monotonic())

    def polled(self, began: float, *, has_news: bool) -> None:
        self._pause = _MIN_POLL if has_news else min(self._pause * 1.5, _MAX_POLL)
        now = monotonic()  # reading must leave the processor to an embedded worker
        self._poll_at = now + max(self._pause, min(3 * (now - began), _MAX_POLL))

    def outage(self, task: str, error: StoreUnavailable) -> None:
        if self._pause < _MAX_POLL:
            log.warning("%s.map waits for the store: %s", task, error)
        self._pause = _MAX_POLL


class Delay:
    """Watches the oldest unfinished job, and reports when it holds up the results."""

    def __init__(self, task: MappedTask) -> None:
        self._task = task
        self._position: int | None = None
        self._since = 0.0
        self._explained: tuple[int, bool] | None = None
        self.note = ""
        """What the map waits for. Empty while it makes progress."""

    def observe(self, position: int, job: Job[Any], row: JobRow, *, is_first: bool) -> None:
        """`is_first` is whether no job has finished or is running."""
        if position != self._position:
            self._position, self._since = position, monotonic()
        waited = monotonic() - self._since
        is_retry = row.state in WAITING and row.attempt > 0
        state = f"awaits attempt {row.attempt + 1} of {row.max_attempts}" if is_retry else f"is {row.state}"
        self.note = f"item {position + 1} {state}" if is_retry or waited >= _SLOW_AFTER else ""
        if (is_retry or is_first) and waited >= _EXPLAIN_AFTER and self._explained != (position, is_retry):
            self._explained = position, is_retry
            what = f"waits for item {position + 1} (job {job.id})" if is_retry else "has no result yet"
            sentences = job._client.explain(job.id, self._task.client.app._core.redactor()).sentences
            log.warning("%s.map %s. %s", self._task.name, what, " ".join(sentences))


@dataclass
class Map:
    """One call of `map` or `amap`. `_send`, `_poll` and `close` block, so `apairs` runs them in a thread."""

    task: MappedTask
    options: Options
    connection: object
    new_job: NewJobOf
    iterables: Sequence[Any]
    _: KW_ONLY
    kwargs: Mapping[str, Any] | None
    ordered: bool
    return_exceptions: bool
    progress: bool
    timeout: float | timedelta | str | None
    buffersize: int
    _is_unused = False

    def __post_init__(self) -> None:
        task = self.task
        self._items = Items(task.name, self.iterables)
        self._sender = Sender(task, self.options, self.connection)
        self._check()
        if discards_map(sys._getframe()):
            raise ConfigError(
                f"{task.name}.map(…) as a statement enqueues nothing: loop over its results, or use enqueue_many to enqueue "
                "the jobs without waiting"
            )
        self._calls = RowCalls(task.name, task.signature, self.new_job, self.kwargs)
        self._seconds = math.inf if self.timeout is None else to_duration(self.timeout, "timeout") / SECOND
        self._window, self._delay = Window(self.buffersize, self.ordered), Delay(task)
        self._bar = ProgressBar(task.name, self._items.total) if self.progress else None
        self._is_unused = True

    def __del__(self) -> None:
        if self._is_unused:
            log.warning("%s.map was never iterated, so it enqueued nothing: loop over it, or use enqueue_many", self.task.name)

    def pairs(self) -> Generator[Pair, None, None]:
        self._start()
        self._sender.caller = self.task.client.hooks.surroundings.caller()
        with closing(self):
            while self._has_more() or self._window:
                for _ in self._reads():
                    self._add(self._items.read())
                self._send()
                time.sleep(self._pace.until_poll())
                self._poll()
                for job in islice(self._sender.sent.values(), 1):
                    job._client.check_may_block(job.id)
                yield from self._ready()

    async def apairs(self) -> AsyncGenerator[Pair, None]:
        import asyncio  # a worker imports this module, and may have no async task

        self._start()
        self._sender.caller = await self.task.client.hooks.surroundings.acaller()
        in_thread = self.task.client.in_thread
        working: asyncio.Future[None] | None = None
        try:
            while self._has_more() or self._window:
                for _ in self._reads():
                    self._add(await self._items.aread())
                await asyncio.shield(working := asyncio.ensure_future(in_thread(self._send)))
                await asyncio.sleep(self._pace.until_poll())
                await asyncio.shield(working := asyncio.ensure_future(in_thread(self._poll)))
                for pair in self._ready():
                    yield pair
        finally:
            if working is not None:  # a cancellation does not stop the thread, which may still be inserting
                await asyncio.gather(working, return_exceptions=True)
            await in_thread(self.close)

    def close(self) -> None:
        """Cancel the jobs that are waiting, also for a retry or between steps."""
        self._sender.stop()
        if self._bar is not None:
            self._bar.close()
        ids = [job.id for jobs in (self._sender.unsent, self._sender.sent) for job in jobs.values()]
        if ids and not self.task.client.app.eager:
            try:
                self.task.client.cancel_own(ids, WAITING)
            except RotaError as error:
                log.warning("up to %d jobs of %s.map were not cancelled, and will run: %s", len(ids), self.task.name, error)

    def _check(self) -> None:
        task, app = self.task, self.task.client.app
        for name in ("ordered", "return_exceptions", "progress"):
            check_flag(name, getattr(self, name))
        if type(self.buffersize) is not int or self.buffersize < 1:
            raise ConfigError(f"buffersize={brief(self.buffersize)}: pass a whole number from 1 up")
        if not isinstance(self.kwargs, Mapping | None):
            raise ConfigError(f"kwargs={brief(self.kwargs)}: pass a dict of the arguments that all items share")
        if self.options.has_key:
            raise ConfigError(
                f"with a key, items of {task.name}.map could share a job: omit key, or if the task declares a key, switch it "
                "off with using(key=False)"
            )
        if not task.keep_result and not task.signature.returns_none():
            raise ConfigError(f"{task.name}.map yields results: declare the task with keep_result=True, or with `-> None`")
        if not app.eager and State.SUCCEEDED not in task.kept:
            raise ConfigError("map reads jobs after they have succeeded: set keep_succeeded to more than 0")

    def _start(self) -> None:
        self._is_unused, self._pace = False, Pace(self._seconds)
        self._caller = None if (job := running_job()) is None else attempt_of(job)

    def _has_more(self) -> bool:
        """Return whether to read further items. The results end at a failure, unless it is to be returned."""
        return not self._items.has_ended and (self.return_exceptions or not self._window.failed)

    def _reads(self) -> Iterator[None]:
        """Yield once for each item to read now."""
        end = monotonic() + _MAX_READ_TIME
        for _ in range(0 if self._sender.unsent else self._window.to_read(bool(self._delay.note))):
            if self._has_more():
                yield
            if not self._has_more() or monotonic() >= end:
                return

    def _add(self, item: Item | None) -> None:
        if item is not None:
            position = self._window.add(item)
            try:
                self._sender.add(position, self._calls.for_item(item))
            except ArgumentsError as error:
                self._window.finish(position, None, error)

    def _send(self) -> None:
        if error := self._sender.flush():
            self._pace.outage(self.task.name, error)

    def _poll(self) -> None:
        began = monotonic()
        window = self._window
        unfinished = window.unfinished
        try:
            self._collect()
        except StoreUnavailable as error:  # the jobs are safe, so wait for the store
            self._pace.outage(self.task.name, error)
        if self._bar is not None:
            total = window.read if self._items.has_ended else None
            self._bar.update(window.read - window.unfinished, window.failed, total, self._delay.note)
        if not window.unfinished:
            return
        if window.next_ready() is None and began >= self._pace.deadline:
            problem = f"{window.unfinished} jobs of {self.task.name}.map were unfinished after {self._seconds:g} s"
            raise WaitTimeout(f"{problem}: {self._delay.note}" if self._delay.note else problem)
        if self._caller is not None:  # lets the worker warn about a deadlock
            self._caller.note_wait(self.options.queue)
        self._pace.polled(began, has_news=window.unfinished < unfinished)

    def _collect(self) -> None:
        """Move the outcomes of finished jobs to the window, in one read."""
        client, jobs = self.task.client, self._sender.sent
        if client.app.eager:
            rows = {job.id: job.row for job in jobs.values()}
        else:
            rows = {row.id: row for row in client.stored_rows([job.id for job in jobs.values()], committed=True)}
        for position, job in list(jobs.items()):
            if (row := rows.get(job.id)) is None or row.state.final:
                del jobs[position]
                self._window.finish(position, *self._outcome(job, row))
        if oldest := next(iter(jobs.items()), None):
            is_first = self._window.read == len(jobs) and all(row.state in WAITING for row in rows.values())
            self._delay.observe(*oldest, rows[oldest[1].id], is_first=is_first)
        else:
            self._delay.note = ""

    def _outcome(self, job: Job[Any], row: JobRow | None) -> tuple[Any, RotaError | None]:
        if row is None:
            return None, not_found(job.id)
        if row.state is State.SUCCEEDED and not self.task.keep_result:
            return None, None
        try:
            return Job(job._client, job.id, row).result(), None
        except RotaError as error:
            error.add_note(f"See: rota jobs show {job.id}")
            return None, error

    def _ready(self) -> Iterator[Pair]:
        """Yield the outcomes that are next. After the last one, raise the error of an iterable."""
        while (position := self._window.next_ready()) is not None:
            item, result, error = self._window.take(position)
            if error is not None and not self.return_exceptions:
                raise error
            yield item, result if error is None else error
        if self._items.error is not None and not self._window:
            raise self._items.error
