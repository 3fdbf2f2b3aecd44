"""The watcher: each round checks the stores, delivers the messages that are due and pings."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Mapping, Sequence
from hashlib import sha256
from pathlib import Path
from typing import Generic, NamedTuple, TypeVar

from msgspec.structs import replace

from rota._utils.clock import Micros, machine_now
from rota._utils.redaction import has_password_setting
from rota.admin.health.alerts.evidence import unjudged
from rota.admin.health.alerts.messages import Message
from rota.admin.health.alerts.rules import Changes, Finding, Policy, evaluate, split, still_deliverable
from rota.admin.health.alerts.state_file import StateFile
from rota.admin.health.alerts.targets import DeliveryFailed, Ping, Target
from rota.admin.health.problems.kinds import Problem
from rota.admin.several_stores import WatchedApp, read_each
from rota.codec.text import one_line
from rota.errors import RotaError, StoreError

log = logging.getLogger("rota.alerts")
_MAX_LISTED = 10
"""The most problems in one message."""

A = TypeVar("A", bound=WatchedApp)


class _Reading(NamedTuple):
    """The result of checking one store."""

    problems: Sequence[Problem]
    unjudged: Sequence[Finding]
    """Its earlier findings that cannot be judged now."""


class Watcher(Generic[A]):
    """Watches stores by name. The name of the only store may be empty."""

    def __init__(
        self,
        apps: Mapping[str, A],
        check: Callable[[A], Sequence[Problem]],
        *,
        timeout: float,
        policy: Policy,
        compose: Callable[[Changes], Message],
        targets: Sequence[Target],
        ping: Ping | None,
        file: StateFile,
    ) -> None:
        self._apps = apps
        self._check = check
        self._timeout = timeout
        self._policy = policy
        self._compose = compose
        self._targets = targets
        self._ping = ping
        self._file = file
        self._saved = file.load()
        self._saved.undelivered = {target.key: self._saved.undelivered.get(target.key, []) for target in targets}
        self._errors: dict[str, str] = {}

    def run_round(self) -> None:
        readings = self._read_stores()
        found = {name: None if each is None else each.problems for name, each in readings.items()}
        unjudged_findings = {finding for each in readings.values() if each is not None for finding in each.unjudged}
        now = machine_now()
        self._saved.state, changes = evaluate(self._saved.state, found, self._policy, now, unjudged_findings)
        if changes is not None:
            message = self._compose(changes)
            log.log(logging.WARNING if changes.firing else logging.INFO, "%s", " ".join(message.body.split()))
            for target in self._targets:
                if target.resolves:
                    self._saved.undelivered[target.key].append(changes)
                elif changes.firing:
                    self._saved.undelivered[target.key].append(replace(changes, resolved=()))
        self._file.save(self._saved)  # before sending, so that a kill repeats a message instead of losing it
        for target in self._targets:
            self._deliver(target, now)
        self._send_ping()

    def _read_stores(self) -> dict[str, _Reading | None]:
        found = read_each(self._apps, self._read, purpose="watch", timeout=self._timeout)
        errors = {name: one_line(str(each)) for name, each in found.items() if isinstance(each, RotaError)}
        for name, error in errors.items():
            if error != self._errors.get(name):
                log.warning("cannot check the store%s: %s", f" {name}" if name else "", error)
        self._errors = errors
        return {name: None if isinstance(each, RotaError) else each for name, each in found.items()}

    def _read(self, name: str) -> _Reading:
        app = self._apps[name]
        earlier = [alert.finding for alert in self._saved.state.alerts if alert.finding.store == name]
        try:
            problems = self._check(app)
            return _Reading(problems, unjudged(app.store, earlier, problems, app.now()))
        except RotaError:
            raise
        except Exception as error:  # a damaged or custom store must not end the watch of the others
            raise StoreError(f"{type(error).__name__}: {error}") from error

    def _deliver(self, target: Target, now: Micros) -> None:
        """Send the target's messages in order, up to the first that fails."""
        undelivered = self._saved.undelivered[target.key]
        kept = still_deliverable(undelivered, now)
        if dropped := len(undelivered) - len(kept):
            log.error("gave up on the oldest messages for %s: %d dropped", target.label, dropped)
            undelivered[:] = kept
        most = 1 if target.is_pager else _MAX_LISTED
        while undelivered:
            changes, rest = split(undelivered[0], most, lambda part: target.fits(self._compose(part)))
            try:
                target.send(self._compose(changes), self._incident(changes))
            except DeliveryFailed as error:
                log.error("cannot notify %s, retrying in the next round: %s", target.label, error)
                return
            if rest is None:
                del undelivered[0]
            else:
                undelivered[0] = rest
            self._file.save(self._saved)
            log.info("notified %s", target.label)

    def _incident(self, changes: Changes) -> str:
        """Return the incident key of the first problem. The key is the same across restarts, hosts and password changes."""
        finding = (changes.firing or changes.resolved)[0].finding
        app = self._apps.get(finding.store)
        parts = (finding.store if app is None else _without_credentials(location(app)), *finding.identity)
        return sha256("\0".join(parts).encode(errors="replace")).hexdigest()[:32]

    def _send_ping(self) -> None:
        if self._ping is None:
            return
        if any(self._saved.undelivered.values()):
            # The dead man's switch is then the only way left to reach someone: a missing ping raises its alarm.
            log.warning("skipping the ping until all messages are delivered")
            return
        try:
            self._ping.send()
        except DeliveryFailed as error:
            log.error("the ping failed: %s", error)


def location(app: WatchedApp) -> str:
    """Return what distinguishes the app's store from others. Two projects may use the same relative SQLite path."""
    return str(Path(app.url.removeprefix("sqlite:///")).absolute()) if app.url.startswith("sqlite:///") else app.url


def _without_credentials(url: str) -> str:
    """
    >>> _without_credentials("postgresql://shop:secret@db/shop?password=secret&schema=rota")
    'postgresql://db/shop&schema=rota'
    """
    return "&".join(part for part in re.split("[?&]", re.sub("//[^/]*@", "//", url)) if not has_password_setting(part))
