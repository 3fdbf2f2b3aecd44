"""Hides a job's secrets in its steps, and finds a step, signal or message by the name under which it is shown."""

from __future__ import annotations

import json
from functools import cached_property

from msgspec.structs import replace

from rota.admin.steps.waits import Marks
from rota.model import Link
from rota.rules.explain.waits import Wait, is_for_message, is_wait_any
from rota.rules.messages import message_name
from rota.rules.steps.names import SIGNAL, split_name, step_of
from rota.rules.steps.restarts import links_from_step, unknown_step
from rota.stores.base import Store
from rota.stores.previews import previews
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import REDACTED
from rota.tasks.steps.saved import SavedStep, names_of

PLACEHOLDER = REDACTED.removesuffix("]")
"""The beginning of `[redacted]` and of `[redacted 2]`."""


class ShownSteps:
    """The steps of one job as an operator sees them.

    Names that differ only in their secrets stay distinct, as `call [redacted]` and `call [redacted 2]`. The numbers follow the
    order of the saved steps, so each process shows the same.
    """

    def __init__(self, store: Store, job: str, secrets: JobSecrets) -> None:
        self._store = previews(store)
        self._job = job
        self.secrets = secrets

    def name(self, name: str) -> str:
        """Return the name of a step, signal or message without its secrets."""
        if (shown := self.secrets.text(name)) == name:
            return name
        number = self._numbers.get(self._secrets_in(name), 1)
        return shown if number == 1 else shown.replace(REDACTED, f"{PLACEHOLDER} {number}]")

    def true_name(self, given: str) -> str:
        """Return the name that is shown as `given`. Any other name is returned as it is."""
        if PLACEHOLDER not in given:
            return given
        return next((name for name in self._names if self.name(name) == given), given)

    def saved_step(self, given: str) -> str:
        """Like `true_name`, but raise `ConfigError`, with the names as they are shown, unless the job has saved the step."""
        if not links_from_step(self._links, step := self.true_name(given)):
            shown = [replace(link, name=self.name(step_of(link.name))) for link in self._links]
            raise unknown_step(self._job, shown, self.name(given))
        return step

    def step(self, step: SavedStep) -> SavedStep:
        value = step.value and self.secrets.named(step.name, step.value)
        if step.kind == "any" and (chosen := next((each for each in step.names if step.value == _json(each)), None)):
            value = _json(self.name(chosen))
        names = [self.name(each) for each in step.names]
        return replace(step, name=self.name(step.name), names=names, value=value, error=self.secrets.text(step.error))

    def marks(self, marks: Marks) -> Marks:
        return Marks(
            expected={self.name(name): kind for name, kind in marks.expected.items()},
            rejected={self.name(name) for name in marks.rejected},
            warnings=[self.secrets.text(each) for each in marks.warnings],
            failed=marks.failed and self.name(marks.failed),
            successes=marks.successes,
        )

    def wait(self, wait: Wait) -> Wait:
        return replace(
            wait,
            step=wait.step and self.name(wait.step),
            signals=[self.name(each) for each in wait.signals],
            messages=[self.name(each) for each in wait.messages],
            any_of=[self.name(each) for each in wait.any_of],
            expects={self.name(name): kind for name, kind in wait.expects.items()},
            error=self.secrets.text(wait.error),
        )

    @cached_property
    def _links(self) -> list[Link]:
        return self._store.steps(self._job)

    @cached_property
    def _names(self) -> list[str]:
        """The names of the job's steps, and of the signals and messages that those wait for."""
        names = []
        for link in self._links:
            step, tag = split_name(link.name)
            names.append(step)
            if is_wait_any(link):
                names += names_of(self._store, link)
            elif tag == SIGNAL and is_for_message(link):
                names.append(message_name(step))
        return list(dict.fromkeys(names))

    @cached_property
    def _numbers(self) -> dict[tuple[str, ...], int]:
        found = dict.fromkeys(filter(None, map(self._secrets_in, self._names)))
        return {secrets: number for number, secrets in enumerate(found, 1)}

    def _secrets_in(self, name: str) -> tuple[str, ...]:
        return tuple(name[start:end] for start, end in self.secrets.mask.masked_spans(name))


def _json(name: str) -> str:
    return json.dumps(name, ensure_ascii=False)
