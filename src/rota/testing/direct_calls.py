"""`fake_job`: a current job for a test that calls a task function directly."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from itertools import chain, count
from typing import Any, NoReturn

import msgspec

from rota._utils.clock import Micros, machine_now
from rota._utils.ids import new_id
from rota.errors import ConfigError, NotSupported, WaitTimeout
from rota.model import Claimed
from rota.model.control import Continue
from rota.model.jobs import Progress
from rota.rules.messages import check_any_names
from rota.rules.retry import DEFAULT
from rota.rules.steps.attempts import is_for_job, next_delay
from rota.rules.versions import check_version
from rota.tasks.current_job import CurrentJob, as_current
from rota.tasks.steps.methods import StepOptions

_in_step = ContextVar("rota_fake_step", default=False)


@contextmanager
def fake_job(
    *,
    task: str = "test",
    attempt: int = 1,
    max_attempts: int = 5,
    signals: Mapping[str, object] | None = None,
    messages: Mapping[str, Iterable[object]] | None = None,
    version: int = 1,
) -> Iterator[FakeJob]:
    """Provide `current_job()` in this block, and record what a task that is called directly reports. No store is used.

    Steps call their function, `sleep` returns at once, and `receive` returns the value of that name in `signals`, or times
    out. `receive_next` does the same with the values in `messages`, one by one. For `wait_any`, the messages arrive in the
    order given, and then the signals. `continue_as_new` ends the block. `gather`, `after` and `steps()` need a store and
    raise `NotSupported`. `version` is `current_job().version`.

    >>> from rota import current_job
    >>> def load(rows: list[str]) -> None:
    ...     for done, row in enumerate(rows, 1):
    ...         current_job().emit("rows", row)
    ...         current_job().progress(done, len(rows))
    >>> with fake_job() as job:
    ...     load(["a", "b"])
    >>> job.progress[-1], job.emitted
    (Progress(done=2.0, total=2.0, note=''), {'rows': ['a', 'b']})
    """
    if not 1 <= attempt <= max_attempts:
        raise ConfigError(f"attempt={attempt!r}: must be from 1 to max_attempts, which is {max_attempts!r}")
    claimed = Claimed(
        new_id(), task, "default", "{}", attempt, 0, max_attempts, due=machine_now(), version=check_version(version)
    )
    record = FakeJob(claimed.id)
    with as_current(CurrentJob(claimed, _FakeAttempt(claimed, record, signals or {}, messages or {}))), suppress(Continue):
        yield record


@dataclass
class FakeJob:
    """What the task did with its job inside `fake_job`."""

    id: str
    progress: list[Progress] = field(default_factory=list)
    """Every progress report, oldest first."""
    emitted: dict[str, list[Any]] = field(default_factory=dict)
    """The values of each stream."""
    steps: dict[str, Any] = field(default_factory=dict)
    """The value of each step that returned."""
    sleeps: dict[str, float | timedelta | str | datetime] = field(default_factory=dict)
    """The duration or time of each `sleep`, as it was passed."""
    spent: dict[str, int] = field(default_factory=dict)
    """The units reported for each rate limit."""
    finished: bool = False
    """Whether the task called `finish_within`."""
    should_stop: bool = False
    """Set it to make `current_job().should_stop` true."""
    continued: tuple[tuple[Any, ...], dict[str, Any]] | None = None
    """The positional and the keyword arguments of `continue_as_new`, if the task called it."""


class _FakeAttempt:
    """Stands in for an attempt and for its step runner."""

    started_at: Micros | None = None
    claimed_by = ""

    def __init__(
        self, job: Claimed, record: FakeJob, signals: Mapping[str, object], messages: Mapping[str, Iterable[object]]
    ) -> None:
        self.job = job
        self._record = record
        self._signals = signals
        self._received: set[str] = set()
        self._messages = {name: iter(values) for name, values in messages.items()}
        self.step_run = self
        self._step_attempt: int | None = None

    @property
    def stop(self) -> str | None:
        return "requested by the test" if self._record.should_stop else None

    @stop.setter
    def stop(self, reason: str | None) -> None:
        self._record.should_stop = reason is not None

    def look_for_stop(self) -> None: ...
    def notice_stop(self) -> None: ...
    def note_wait(self, queue: str) -> None: ...

    def report_progress(self, progress: str) -> None:
        self._record.progress.append(msgspec.json.decode(progress, type=Progress))

    def spend(self, name: str, units: int) -> None:
        self._record.spent[name] = self._record.spent.get(name, 0) + units

    def finish_within(self, connection: object, result: object) -> None:
        self._record.finished = True

    async def afinish_within(self, connection: object, result: object) -> None:
        self.finish_within(connection, result)

    def steps(self) -> _FakeAttempt:
        return self

    def step_attempt(self) -> int | None:
        return self._step_attempt

    @contextmanager
    def _retrying(self, number: int, options: StepOptions | None) -> Iterator[None]:
        """Swallow the error of a step's attempt if another follows."""
        outer, self._step_attempt = self._step_attempt, None if options is None else number
        is_inner = _in_step.get()
        token = _in_step.set(True)
        try:
            yield
        except Exception as error:
            if options is None or is_for_job(error):
                raise
            if next_delay(error, number, *options.attempts(1 if is_inner else self.job.max_attempts, DEFAULT), 0.5) is None:
                raise
        finally:
            self._step_attempt = outer
            _in_step.reset(token)

    def step(
        self,
        name: str,
        function: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        connection: object = None,
        options: StepOptions | None = None,
    ) -> Any:
        for number in count(1):
            with self._retrying(number, options):
                self._record.steps[name] = function(*args, **kwargs)
                break
        return self._record.steps[name]

    async def astep(
        self,
        name: str,
        function: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        connection: object = None,
        options: StepOptions | None = None,
    ) -> Any:
        for number in count(1):
            with self._retrying(number, options):
                self._record.steps[name] = await function(*args, **kwargs)
                break
        return self._record.steps[name]

    def sleep(self, name: str, until: float | timedelta | str | datetime, suspend: bool) -> None:
        self._record.sleeps[name] = until

    async def asleep(self, name: str, until: float | timedelta | str | datetime, suspend: bool) -> None:
        self.sleep(name, until, suspend)

    def receive(self, name: str, kind: object, timeout: object, suspend: bool) -> Any:
        if name in self._signals:
            self._received.add(name)
            return self._signals[name]
        error = ConfigError if timeout is None else WaitTimeout
        raise error(f"the job has no signal {name!r}: pass it as fake_job(signals={{{name!r}: …}})")

    async def areceive(self, name: str, kind: object, timeout: object, suspend: bool) -> Any:
        return self.receive(name, kind, timeout, suspend)

    def receive_next(self, name: str, kind: object, timeout: object, suspend: bool) -> Any:
        for value in self._messages.get(name, ()):
            return value
        error = ConfigError if timeout is None else WaitTimeout
        raise error(f"the job has no further message {name!r}: pass them as fake_job(messages={{{name!r}: […]}})")

    async def areceive_next(self, name: str, kind: object, timeout: object, suspend: bool) -> Any:
        return self.receive_next(name, kind, timeout, suspend)

    def wait_any(self, names: Sequence[str], timeout: object, suspend: bool) -> str:
        names = check_any_names(names)
        for name in filter(names.__contains__, self._messages):
            for value in self._messages[name]:
                self._messages[name] = chain([value], self._messages[name])
                return name
        for name in self._signals:
            if name in names and name not in self._received:
                return name
        error = ConfigError if timeout is None else WaitTimeout
        raise error(f"the job has no unread signal or message {' or '.join(map(repr, names))}: pass one to fake_job")

    async def await_any(self, names: Sequence[str], timeout: object, suspend: bool) -> str:
        return self.wait_any(names, timeout, suspend)

    def continue_as_new(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> NoReturn:
        self._record.continued = args, kwargs
        raise Continue

    def refuse(self, error: ConfigError) -> NoReturn:
        raise error

    def emit(self, name: str, value: object) -> None:
        self._record.emitted.setdefault(name, []).append(value)

    async def aemit(self, name: str, value: object) -> None:
        self.emit(name, value)

    def _needs_store(self, *_: object) -> NoReturn:
        raise NotSupported("gather, after and steps() need a store, and fake_job has none: enqueue the job and call drain")

    gather = agather = after = link_store = _needs_store
