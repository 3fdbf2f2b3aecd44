"""Guesses whether a per-job resource or a `wrap_jobs` context is a transaction, for apps that have no `@app.transaction`.

A resource that a step opens is closed before the step is saved. A resource that was open before the step outlasts the step. If
the step has used such a resource, the step is saved in the resource's transaction. Where that is impossible, the job gets a
warning.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from weakref import WeakKeyDictionary, WeakSet

from rota.errors import ResourceError
from rota.execution.steps.inputs import StepInputs
from rota.execution.steps.journal import Journal
from rota.execution.steps.run import Call, Run
from rota.model.control import Halt, Suspend
from rota.stores.transactions import adapter_class, adapter_for
from rota.stores.transactions.adapter import Activity
from rota.stores.transactions.inspection import Aborted, activity_of, check_not_aborted, is_on_sqlite, session_of
from rota.tasks.resources.scope import ResourceScope
from rota.tasks.resources.work import Openable, Owner
from rota.tasks.steps.methods import StepScope

log = logging.getLogger("rota")

_CONTEXT = "a context of wrap_jobs"
_MAX_NAMES = 5
_warned_tasks: WeakSet[object] = WeakSet()
_advised_tasks: WeakKeyDictionary[Openable, set[str]] = WeakKeyDictionary()


def guess_for(attempt: Owner, resource: Openable, value: object) -> ResourceGuess | None:
    """Return a `ResourceGuess` if the resource's value is a connection or a session, or else `None`."""
    return None if adapter_class(value) is None else ResourceGuess(attempt, resource, value)


class ResourceGuess:
    """Treats a per-job resource whose value is a connection as a transaction. Implements `Guess`."""

    def __init__(self, attempt: Owner, resource: Openable, value: object) -> None:
        self._task = attempt.job.task
        self._resource = resource
        self._value = value
        self._was_closed = _watch_for_close(value)

    def warn_if_undeclared(self, what: str) -> None:
        advised = _advised_tasks.setdefault(self._resource, set())
        if self._task not in advised and _is_in_transaction(self._value):
            advised.add(self._task)
            log.warning(
                "task %s has %s while the resource %s is an open transaction, and the two may not commit together: declare "
                'that function with @app.transaction instead of @app.resource(per="job")',
                self._task, what, self._resource.name,
            )  # fmt: skip

    async def why_commit_is_void(self, *, blocking: bool) -> BaseException | None:
        """Return an error if the resource's writes are lost, although closing the resource would raise nothing."""
        name = self._resource.name
        if self._was_closed():
            return ResourceError(
                f"the session of the resource {name} was closed before its commit, which discarded its writes: use it without "
                "`with` or close(), because the resource closes it"
            )
        try:
            await check_not_aborted(self._value, blocking=blocking)
        except Aborted:
            return ResourceError(f"the transaction of the resource {name} cannot commit, because {Aborted.why}")
        except BaseException as interruption:  # noqa: BLE001  # the resource must still close
            return interruption
        return None


class Enclosing:
    """What a run knows about the resources and contexts around its steps."""

    def __init__(self, run: Run, journal: Journal) -> None:
        self.run = run
        self.journal = journal
        self.has_new_step = False
        self.joined: tuple[Openable, str] | None = None
        """A resource whose transaction holds steps, and the last such step.

        Whatever is saved next must not outlive a rollback of that transaction.
        """
        self._ended_for_commit = False
        """Whether the run has ended before a wait, so that the `joined` resource can commit."""
        self._at_risk: dict[str, list[str]] = {}
        """By resource or context, the steps that may have written in it, although Rota saw no evidence of a write."""
        self._warned: set[Openable] = set()
        task = run.attempt.task
        self._is_wrapped = task.hooks.has_before and any(each.may_roll_back for each in task.hooks.before_hooks(task.name))

    def saved(self, step: str, used: list[Openable], maybe_used: list[Openable], *, in_block: bool) -> None:
        """Note a new step that is saved outside the transactions of these resources, and warn that its writes may be lost.

        The resources that the step has `used` cause a warning at once. Those that it has `maybe_used` cause a warning only if
        they close with an error.
        """
        self.has_new_step = True
        task = self.run.attempt.task
        if self.run.client.app.eager:  # eager mode runs a job only once
            return
        for resource in set(used) - self._warned:
            self._warned.add(resource)
            self.journal.warn(
                f"the step {step!r} is saved while the transaction of the resource {resource.name}, which it used, is still "
                "open, so an error or a crash would lose its writes: use the resource only inside steps, commit inside the "
                "step, or keep the store in that database and use step_within"
            )
        for resource in maybe_used:
            self._at_risk.setdefault(f"the resource {resource.name}", []).append(step)
        if self._is_wrapped and not in_block:
            self._at_risk.setdefault(_CONTEXT, []).append(step)
            if task not in _warned_tasks:
                _warned_tasks.add(task)
                log.warning(
                    "task %s saves steps inside %s. If that is a transaction, an error or a crash rolls back the writes of "
                    "steps that stay saved: declare it with @app.transaction. If it is none, make it an around hook",
                    task.name, _CONTEXT,
                )  # fmt: skip

    def saved_in(self, resource: Openable, step: str, *, is_wanted: bool) -> None:
        """Note a new step that is saved in a resource's transaction.

        Unless `is_wanted`, warn: the step may have effects outside the transaction, which a rollback would make it repeat.
        """
        self.joined = resource, step
        if not is_wanted and resource not in self._warned:
            self._warned.add(resource)
            self._warn(
                f"the step {step!r} had to be saved in the open transaction of the resource {resource.name}, so an error or a "
                "crash before the commit makes it run again: use the resource only inside steps, or commit before this step"
            )

    def rolled_back(self, *, contexts: bool) -> None:
        """Warn of the saved steps whose writes may be lost, because the resources around them have closed with an error.

        With `contexts`, it is the `wrap_jobs` contexts that have closed, and not the resources.
        """
        # The key `_CONTEXT` stands for all the contexts. Every other key is a resource.
        closed = [each for each in self._at_risk if (each == _CONTEXT) == contexts]
        for what in closed:
            steps = self._at_risk.pop(what)
            names = ", ".join(map(repr, steps[:_MAX_NAMES]))
            if len(steps) > _MAX_NAMES:
                names += ", …"
            self._warn(
                f"{what} closed with an error after these steps were saved: {names}. If it is a transaction, their writes in "
                "it are lost, because a saved step does not run again: open the transaction inside the step, or use step_within"
            )

    async def before_new_wait(self, call: Call) -> None:
        """End the run if a resource must commit its steps before the wait is saved, or warn of other writes."""
        if self.joined is not None:
            self._ended_for_commit = True
            raise Suspend(0, "commits its steps before it waits")
        scope = self.run.innermost_scope()
        for resource, (value, *_) in (scope.enclosing() | scope.resources()).items():
            if resource in self._warned or self.run.client.app.eager:
                continue
            activity = await _activity(value, call)
            # On SQLite, an open transaction may hold the write lock even if Rota has seen no write.
            if activity is Activity.WRITTEN or (activity is Activity.OPEN and is_on_sqlite(value)):
                self._warned.add(resource)
                self._warn(
                    f"the job waits in {call.step!r} while the resource {resource.name} has writes of no finished step. The "
                    "next run repeats them, and on the store's SQLite file their lock fails the wait: put them into a step"
                )

    def check_committed(self) -> None:
        """Fail the job if the run ended to let a resource commit, but the resource did not commit. It blocks.

        Every later run would end at the same place.
        """
        if self._ended_for_commit and self.joined is not None and self.run.stopped is None:
            resource, step = self.joined
            self.journal.find_committed()
            if self.journal.value(step) is None:
                with suppress(Halt):
                    self.run.abandon(
                        f"the job cannot wait, because the step {step!r} is in a transaction of the resource {resource.name}, "
                        "which closed without a commit: commit before the wait, or let the resource commit when it closes"
                    )

    def _warn(self, message: str) -> None:
        """Log a warning and add it to the attempt. Unlike `Journal.warn`, this needs no write while the task runs."""
        log.warning("job %s (%s): %s", self.run.job.id, self.run.job.task, message)
        self.run.attempt.warn(message)


class StepResources:
    """Tracks the resources that one call of a step's function opens, and the enclosing resources that the call uses."""

    def __init__(self, enclosing: Enclosing, call: Call, scope: StepScope, own: ResourceScope) -> None:
        self._enclosing = enclosing
        self._call = call
        self._scope = scope
        self.own = own
        self._before: dict[Openable, Activity | None] = {}
        self._used: list[Openable] = []
        self._maybe_used: list[Openable] = []
        self._followed: Openable | None = None
        """The resource in whose transaction the step is to be saved."""

    async def before_call(self) -> None:
        self._before = {each: await _activity(opened.value, self._call) for each, opened in self.own.enclosing().items()}

    async def before_save(self, inputs: StepInputs) -> None:
        """Find the enclosing resources that the step has used, and have the step saved in the transaction of one of them."""
        joined_resource, _step = self._enclosing.joined or (None, None)
        for resource, (value, *_) in self.own.enclosing().items():
            before = self._before.get(resource)
            after = await _activity(value, self._call)
            # `Activity.NONE` means that no transaction is open. `None` means that the resource's state is unknown.
            if after is Activity.NONE:
                continue
            is_given = resource in self.own.shared or any(each is value for each in inputs.objects())
            # The values of `Activity` rise from `NONE` through `OPEN` to `WRITTEN`.
            has_written = before is not None and after is not None and after.value > before.value
            is_used = has_written or (is_given and (after is not None or hasattr(value, "commit")))
            if is_used:
                self._used.append(resource)
            elif is_given or after is Activity.WRITTEN:
                self._maybe_used.append(resource)
            if after is not None and self._followed is None:
                # While the resource holds the write lock of the store's SQLite file, no other connection can save the step.
                has_lock = after is Activity.OPEN and is_on_sqlite(value)
                must_join = is_used or has_lock or resource is joined_resource
                # `follow` has the step saved in the resource's transaction. It returns false if it cannot choose that one.
                if must_join and self._scope.follow(value):
                    self._followed = resource

    async def after_error(self, inputs: StepInputs) -> tuple[bool, bool]:
        """Return `must_roll_back` and `is_locked` after a failed call of the step's function.

        `must_roll_back` says that a transaction around the step may hold writes of the failed call. `is_locked` says that a
        transaction is open around the step, so that Rota's own connection may be unable to write.
        """
        await self.before_save(inputs)  # sets `_used` and `_followed`, and saves nothing
        activities = [await _activity(each.value, self._call) for each in self.own.enclosing().values()]
        must_roll_back = self._scope.in_block or bool(self._used) or Activity.WRITTEN in activities
        is_locked = self._followed is not None
        return must_roll_back, is_locked

    def after_save(self) -> None:
        enclosing, step = self._enclosing, self._call.step
        # `safe` is the resource whose transaction holds the step itself, so that its writes need no warning. There is
        # none if the transaction is in another database than the store, which `is_elsewhere` says.
        safe = None if self._scope.is_elsewhere else self._followed
        if safe is not None and step in enclosing.journal.joined:
            enclosing.saved_in(safe, step, is_wanted=safe in self._used or self._scope.in_block)
        used = [each for each in self._used if each is not safe]
        maybe_used = [each for each in self._maybe_used if each is not safe]
        enclosing.saved(step, used, maybe_used, in_block=self._scope.in_block)


def _is_in_transaction(value: object) -> bool:
    """Return whether the value is a connection with an open transaction, without any I/O.

    Django's transaction needs no check here, because an enqueue and a step join it by themselves.
    """
    with suppress(Exception):  # it is no connection, or a closed one
        native = adapter_for(value).native
        # The drivers differ in the name, and in whether it is a method or an attribute.
        state = getattr(native, "in_transaction", None) or getattr(native, "is_in_transaction", None)
        if state is not None:
            return bool(state() if callable(state) else state)
        return bool(native.info.transaction_status)
    return False


def _watch_for_close(value: object) -> Callable[[], bool]:
    """Return a function that tells whether closing a SQLAlchemy session has discarded its current transaction.

    A transaction was discarded if it is gone without a commit or a rollback. For other values, the function returns false.
    """
    session = session_of(value)
    root = None if session is None else session.get_transaction()
    if session is None or root is None:
        return lambda: False
    from sqlalchemy import event

    endings: list[object] = []
    for name in ("after_commit", "after_soft_rollback"):
        event.listen(session, name, lambda *_: endings.append(None))
    return lambda: not endings and session.get_transaction() is not root


async def _activity(value: object, call: Call) -> Activity | None:
    try:
        return await activity_of(value, blocking=call.blocking)
    except Aborted:  # closing it will fail the attempt
        return Activity.WRITTEN
