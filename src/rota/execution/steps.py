"""Durable steps of one attempt: `step`, `sleep` and `gather` of `CurrentJob`."""

from __future__ import annotations

import inspect
import threading
import time
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime
from typing import Any

import msgspec

from rota._utils.clock import SECOND, Duration, Micros, machine_now, to_duration, to_timestamp
from rota._utils.threads import in_new_thread
from rota.codec import Signature
from rota.codec.json_values import brief, check_size
from rota.errors import ArgumentsError, ConfigError, JobFailed, LeaseLost, StoreUnavailable
from rota.execution.inputs import each_link, suspended_if_unavailable
from rota.model import AFTER, Claimed, NewJob, State
from rota.model.control import Abandon, Suspend
from rota.rules.options import check_name
from rota.tasks.children import children_of
from rota.tasks.current_job import Stoppable
from rota.tasks.enqueuer import Enqueuer
from rota.tasks.parents import Parent

_SAVE_SECONDS = 30.0
"""How long saving a step is retried while the store is unavailable. Its function has already run by then."""
_MIN_SLEEP: Micros = SECOND // 100


class GatherFailed(JobFailed, Abandon):
    """A job of a `gather` did not succeed. Uncaught, this fails the job at once: another attempt would find the same."""


class Steps:
    """The steps of a running job. Any thread of the task may use it. Implements `rota.tasks.steps.StepRunner`."""

    def __init__(self, client: Enqueuer, job: Claimed, attempt: Stoppable) -> None:
        self._client = client
        self._job = job
        self._attempt = attempt
        self._lock = threading.Lock()
        self._used: set[str] = set()
        self._saved: dict[str, str] | None = None

    def step(self, name: str, function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        codec = _result_codec(name, function)
        with self._using(name):
            if (saved := self._read(name)) is not None:
                return _decode(name, codec, saved)
            value = function(*args, **kwargs)
            if inspect.isawaitable(value):
                if isinstance(value, Coroutine):
                    value.close()  # otherwise Python warns that it was never awaited
                raise ConfigError(f"the function of the step {name!r} is async: write `await job.astep(…)`")
            return self._save_value(name, codec, value)

    async def astep(self, name: str, function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        codec = _result_codec(name, function)
        with self._using(name):
            saved = self._saved.get(name) if self._saved is not None else await in_new_thread(lambda: self._read(name))
            if saved is not None:
                return _decode(name, codec, saved)
            value = function(*args, **kwargs)
            result = await value if inspect.isawaitable(value) else value
            return await in_new_thread(lambda: self._save_value(name, codec, result))

    def sleep(self, name: str, until: Duration | datetime) -> None:
        # The job was due, so the store's clock has passed that time even if this machine's has not.
        now = max(self._client.app.now() or machine_now(), self._job.due)
        wake = to_timestamp(until, "until") if isinstance(until, datetime) else now + to_duration(until, "until")
        with self._using(name):
            if (saved := self._read(name)) is None:
                self._save(name, msgspec.json.encode({"until": wake}).decode())
            else:
                wake = _field(name, saved, "until", "sleep")
        if wake > now and not self._client.app.eager:
            raise Suspend(max(wake - now, _MIN_SLEEP), f"sleeps in the step {name!r}")

    def gather(self, name: str, task: object, calls: Iterable[Sequence[Any]]) -> list[Any]:
        children = children_of(task, self._client)
        with self._using(name):
            if (saved := self._read(name)) is None:
                with children.created(calls) as jobs:
                    self._save(name, msgspec.json.encode({"jobs": len(jobs)}).decode(), jobs)
            else:
                _field(name, saved, "jobs", "gather")
        store = self._client.workflow_store()
        with suspended_if_unavailable():
            counts = store.waiting([self._job.id], name).get(self._job.id)
            if counts is None:
                return []
            if counts.open:
                raise Suspend(0, f"waits for {counts.open:,} of the {counts.total:,} jobs of the step {name!r}", parked=True)
            results = []
            for link in each_link(store, self._job.id, name):
                if link.outcome is not State.SUCCEEDED:
                    raise GatherFailed(
                        f"{counts.failed:,} of the {counts.total:,} jobs of the step {name!r} did not succeed; "
                        f"job {link.parent} {link.outcome}: {link.reason}"
                    )
                if not counts.failed:
                    results.append(children.result(link))
            return results

    def after(self, step: str | None) -> Iterator[Parent]:
        name = AFTER if step is None else check_name("step", step)
        return (self._client.parent(link) for link in each_link(self._client.workflow_store(), self._job.id, name))

    @contextmanager
    def _using(self, name: str) -> Iterator[None]:
        """Reserve a step's name for this attempt. If the block raises, the step may be tried again."""
        check_name("step", name)
        with self._lock:
            if name in self._used:
                raise Abandon(
                    f"{self._job.task} uses the step name {name!r} twice: give each step its own, in a loop with the index "
                    "or the item's id in it"
                )
            self._used.add(name)
        try:
            yield
        except BaseException:
            self._used.discard(name)
            raise

    def _read(self, name: str) -> str | None:
        if self._saved is None:
            store = self._client.workflow_store()
            with suspended_if_unavailable():
                self._saved = {link.name: link.result or "null" for link in store.steps(self._job.id)}
        return self._saved.get(name)

    def _save_value(self, name: str, codec: Signature, value: object) -> Any:
        """Save a step's value, and return it as a later attempt will get it."""
        try:
            text = codec.encode_result(value)
            check_size(text.encode(), self._client.max_payload, "its value")
        except ArgumentsError as error:  # another attempt would repeat the function's effects and fail again
            problem = str(error).replace("annotate the parameter", "annotate the function's result")
            raise Abandon(f"the step {name!r} ran, but its value cannot be saved: {problem}") from error
        self._save(name, text)
        return _decode(name, codec, text)

    def _save(self, name: str, text: str, children: Sequence[NewJob] = ()) -> None:
        job, store = self._job, self._client.workflow_store()
        deadline, wait = time.monotonic() + _SAVE_SECONDS, 0.05
        while True:
            try:
                held = store.save_step(self._attempt.worker, job.id, job.claim, name, text, children, self._client.app.now())
                break
            except StoreUnavailable as error:
                if error.for_good or self._attempt.stop is not None or time.monotonic() >= deadline:
                    raise
            time.sleep(wait)
            wait = min(wait * 2, 1.0)
        if not held:
            raise LeaseLost(f"the step {name!r} was not saved, because this attempt no longer owns job {job.id} ({job.task})")


def _result_codec(name: str, function: Callable[..., Any]) -> Signature:
    """Return the codec for a step's value, by the function's return annotation. It is checked before the function runs."""
    if not callable(function):
        raise ConfigError(f"the step {name!r} got {brief(function)}: pass a function and its arguments, without calling it")
    try:
        inspect.signature(function)
    except (TypeError, ValueError):  # some built-in functions have none
        return Signature(lambda: None)
    codec = Signature(function)
    try:
        codec.check_result()
    except ArgumentsError as error:
        raise Abandon(f"the value of the step {name!r} could not be saved: {error}") from error
    return codec


def _decode(name: str, codec: Signature, text: str) -> Any:
    try:
        return codec.decode_result(text)
    except ArgumentsError as error:
        raise Abandon(
            f"the saved value of the step {name!r} cannot be read: {error}; give a changed step a new name"
        ) from error


def _field(name: str, saved: str, field: str, kind: str) -> int:
    try:
        return msgspec.json.decode(saved, type=dict[str, int])[field]
    except (msgspec.MsgspecError, KeyError):
        raise Abandon(f"the saved step {name!r} is not a {kind}: give a changed step a new name") from None
