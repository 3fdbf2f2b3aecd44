"""Rehearses an app's unfinished jobs: finds out which of them its code would fail, without changing the store."""

from __future__ import annotations

import logging
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from contextvars import Context
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any, NoReturn

from rota._utils.clock import SECOND, machine_now
from rota._utils.contexts import copy_without
from rota._utils.modules import imported_module
from rota._utils.write_guard import refusing_in_all_threads
from rota.app.app import Rota
from rota.app.read_only import read_only
from rota.app.together import Together
from rota.codec import failure_of
from rota.errors import NotSupported
from rota.execution.dependencies import filled_arguments
from rota.execution.rehearsal import RehearsedAttempt
from rota.execution.stacks import current_stack
from rota.execution.steps.unread import Unread, sent_to
from rota.model import NEVER, Claimed, Filter, JobRow, State
from rota.model.control import Suspend
from rota.model.rehearsal import Finding, RehearsedJob, Verdict
from rota.model.states import UNFINISHED
from rota.model.workers import claimed_from
from rota.rules.suggestions import did_you_mean
from rota.stores.transactions.scope import ConnectionScope
from rota.tasks.task import Task

log = logging.getLogger("rota")

_PAGE = 200
_TIME_LIMIT = 90.0
"""Seconds for one replay, unless its timeout is shorter. A replay may wait for a skipped concurrent step for about a minute."""
_GRACE = 1.0
"""Seconds that a replay has to end once it is over its time."""
_MAX_HANGS = 3
"""Of one task. Its other jobs are then not replayed, because each hang costs the time limit and may cost a thread."""


def rehearse(app: Rota, tasks: Sequence[str], report: Callable[[RehearsedJob], object]) -> None:
    """Report each unfinished job of these tasks, or of all, newest first. Memory does not grow with their number.

    Until this returns, Rota refuses to enqueue in any thread of the process.
    """
    with ExitStack() as stack:
        rehearsal = _Rehearsal(app, stack)
        for task in dict.fromkeys(tasks) or (None,):
            before = None
            while rows := app._core.callers_store.find(Filter(UNFINISHED, task=task), _PAGE, before):
                before = rows[-1].id
                for job in filter(None, map(rehearsal.job, rows)):
                    report(job)


class _Rehearsal:
    def __init__(self, app: Rota, stack: ExitStack) -> None:
        self._app = app
        self._tasks = app.tasks  # imports their modules, which may use the store
        self._stack = stack
        self._in_caller = app._core.client.joined_connection(None) is not None
        """Only the caller's thread sees the data of its open transaction, as in Django's `TestCase`."""
        for scope in (read_only(app), refusing_in_all_threads(self._refuse), Together.none(), ConnectionScope.none()):
            stack.enter_context(scope)
        self._thread: _Thread | None = None
        self._attempt: RehearsedAttempt | None = None
        self._replayed: set[str] = set()
        self._hangs: Counter[str] = Counter()
        stack.callback(self._close)

    def job(self, row: JobRow) -> RehearsedJob | None:
        """Return `None` for a job that has finished meanwhile."""
        links = self._app._core.client.link_store().steps(row.id) if row.claim else []
        if links:  # a job that has begun since its page was read has got a version
            if (current := self._unfinished(row.id)) is None:
                return None
            row = current
        version = row.version or (1 if links else None)
        finding = self._judge(row, version, {link.name: link.result or "null" for link in links})
        if links and finding.verdict is not Verdict.OK and self._unfinished(row.id) is None:
            return None
        return RehearsedJob(row.id, row.task, version, *finding)

    def _unfinished(self, id: str) -> JobRow | None:
        return next((row for row in self._app._core.callers_store.get([id]) if not row.state.final), None)

    def _judge(self, row: JobRow, version: int | None, saved: dict[str, str]) -> Finding:
        if (task := self._tasks.get(row.task)) is None:
            return Finding(Verdict.FAILS, f"this code has no task named {row.task}{did_you_mean(row.task, self._tasks)}")
        if version is not None and version > task.version:
            return Finding(Verdict.STRANDED, f"this code has version {task.version} of the task, and would leave it to others")
        job = self._claimed(row, version or task.version)
        attempt = RehearsedAttempt(job, task, saved) if saved else None
        if attempt is None or not attempt.has_begun:
            finding = self._check_arguments(row, job, task)
        elif (obstacle := attempt.obstacle()) is not None:
            finding = self._check_arguments(row, job, task)
            return obstacle if finding.verdict in (Verdict.OK, Verdict.WARNS) else finding
        else:
            finding = self._replay(attempt)
            while attempt.wants_replay:
                finding = self._replay(attempt := RehearsedAttempt(job, task, saved))
        if finding.verdict not in (Verdict.OK, Verdict.WARNS):
            return finding
        unread = Unread() if attempt is None else attempt.unread
        return unread.check(sent_to(self._app._core.client.link_store(), row.id), saved) or finding

    def _claimed(self, row: JobRow, version: int) -> Claimed:
        """Return the job as its next claim would. A running one is released first, which uses no attempt."""
        due = (self._app.now() or machine_now()) if row.due == NEVER else row.due
        excused = row.excused + (row.state is State.RUNNING)
        return claimed_from(row, claim=row.claim + 1, excused=excused, due=due, version=version)

    def _check_arguments(self, row: JobRow, job: Claimed, task: Task[..., Any, Any]) -> Finding:
        """Decode the arguments, with the outputs of other jobs once those have finished."""
        try:
            text = job.args if row.waits else filled_arguments(task.client, job)
            warning = task.client.as_job(job, lambda: task.signature.check_job(text, job.context))
        except Suspend as suspend:
            return Finding(Verdict.UNJUDGED, str(suspend))
        except Exception as error:  # noqa: BLE001  # a type's own code may raise anything
            return Finding(Verdict.FAILS, failure_of(error).reason)
        return Finding(Verdict.OK) if warning is None else Finding(Verdict.WARNS, warning)

    def _replay(self, attempt: RehearsedAttempt) -> Finding:
        task = attempt.task
        if self._hangs[task.name] >= _MAX_HANGS:
            return Finding(Verdict.UNJUDGED, f"it was not replayed, because {_MAX_HANGS} other jobs of its task hung")
        self._prepare(task)
        context, self._attempt = copy_without(self._app._core.propagator or ()), attempt
        if self._in_caller:
            return context.run(attempt.replay, serve_thread="asgiref.sync" in sys.modules)
        thread = self._thread = self._thread or _Thread()
        limit = _TIME_LIMIT if attempt.timeout is None else min(_TIME_LIMIT, attempt.timeout / SECOND)
        thread.start(context, attempt.replay)
        with suppress(Empty):
            return thread.result(limit)
        where = (current_stack(attempt) or "").strip().splitlines()[-2:]
        attempt.abort()
        self._hangs[task.name] += 1
        self._close()
        return Finding(Verdict.UNJUDGED, " ".join([f"its replay hung for {limit:g} s", *map(str.strip, where)]))

    def _prepare(self, task: Task[..., Any, Any]) -> None:
        if not self._replayed:
            self._stack.enter_context(self._app._core.runtime.inline(lambda _: False))  # steps do not run, so they need none
            self._stack.enter_context(_without_django_signal())
        if task.isolated and task.name not in self._replayed:
            log.warning("%s is isolated, but the rehearsal runs its code outside steps in this process", task.name)
        self._replayed.add(task.name)

    def _refuse(self, action: str) -> NoReturn:
        if self._attempt is not None:
            self._attempt.note_refusal(action)
        raise NotSupported(f"this code {action}, which a rehearsal refuses: do that in a step")

    def _close(self) -> None:
        if self._thread is not None:
            self._thread.close()
            self._thread = None


class _Thread:
    """Makes one call at a time, and can be left behind with a call that hangs. Its database connections serve many jobs."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[Callable[[], Finding] | None] = SimpleQueue()
        self._results: SimpleQueue[Finding | BaseException] = SimpleQueue()
        self._thread = threading.Thread(target=self._serve, name="rota-rehearsal", daemon=True)
        self._thread.start()

    def start(self, context: Context, call: Callable[[], Finding]) -> None:
        self._calls.put(partial(context.run, call))

    def result(self, timeout: float) -> Finding:
        """Raises `Empty` after the timeout."""
        if isinstance(result := self._results.get(timeout=timeout), BaseException):
            raise result
        return result

    def close(self) -> None:
        self._calls.put(None)
        self._thread.join(_GRACE)

    def _serve(self) -> None:
        for call in iter(self._calls.get, None):
            try:
                self._results.put(call())
            except BaseException as error:  # noqa: BLE001  # raised again by `result`
                self._results.put(error)


@contextmanager
def _without_django_signal() -> Iterator[None]:
    """Mute `task_started`, which the function of a Django task sends."""
    modules = [imported_module(name, "task_started") for name in ("django.tasks.signals", "django_tasks.signals")]
    signals = {module.task_started for module in modules if module is not None}
    for signal in signals:
        signal.send_robust = lambda *args, **kwargs: []
    try:
        yield
    finally:
        for signal in signals:
            del signal.send_robust
