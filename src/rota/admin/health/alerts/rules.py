"""Alert rules: which problems to announce after a round of checks, and which undelivered messages to keep."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.admin.health.problems.kinds import Problem, Severity

MAX_UNDELIVERED = 20
"""The most messages that are kept for one target."""
RETRY_FOR: Micros = 24 * 3600 * SECOND
"""How long an undelivered message is kept. A message that a target always rejects must not block later ones forever."""
_UNAVAILABLE = "unavailable"


class Policy(Struct, frozen=True):
    """What is worth a message."""

    hold: Micros
    """How long a problem must last before it is announced, and how long it must be gone before it is resolved."""
    max_step: Micros
    """The most time that one round counts for. Nothing is known about the time in which the watcher was down."""
    severity: Severity = Severity.CRITICAL
    """The least severity that is announced."""


class Finding(Struct, frozen=True):
    """The part of a problem that may be saved and sent."""

    store: str
    identity: tuple[str, ...]
    name: str
    severity: Severity
    summary: str
    jobs: int = 0
    job: str | None = None

    @property
    def queue(self) -> str:
        """The queue that it concerns, or an empty string."""
        # `identity` is the name, queue, task and subject. For an unavailable store it has only the name, hence the slice.
        return "".join(self.identity[1:2])

    @property
    def task(self) -> str:
        """The task that it concerns, or an empty string."""
        return "".join(self.identity[2:3])


class Alert(Struct, frozen=True):
    """A problem, from the round that first found it until it has been gone for `Policy.hold`."""

    finding: Finding
    since: Micros
    present: Micros = 0
    """How long the problem has been present, summed over the rounds that found it again.

    A short gap does not reset the sum, so an intermittent problem adds up.
    """
    gone_at: Micros | None = None
    """The time of the first round that no longer found the problem, or `None` while the problem is present."""
    absent: Micros = 0
    """How long the problem has been gone, summed over the rounds since `gone_at`."""
    announced: Severity | None = None
    """The severity with which the alert was last announced, or `None` if it has not been announced."""


class AlertState(Struct, frozen=True):
    """What one round passes to the next."""

    at: Micros = 0
    alerts: tuple[Alert, ...] = ()


class Changes(Struct, frozen=True):
    """The content of one message: everything that began or ended in a round."""

    at: Micros
    firing: tuple[Alert, ...]
    resolved: tuple[Alert, ...]


def evaluate(
    state: AlertState,
    found: Mapping[str, Sequence[Problem] | None],
    policy: Policy,
    now: Micros,
    unjudged: Container[Finding] = (),
) -> tuple[AlertState, Changes | None]:
    """Return the state after a round, and the message to send, if any.

    `found` has the problems of each store, or `None` if the store is unavailable. An unavailable store is a problem itself, and
    its other alerts stay as they are. An alert whose finding is in `unjudged` stays open too. An alert is announced once, and
    once more if its severity rises from warning to critical.
    """
    # The time that this round adds to an alert's `present` or `absent`.
    step = min(max(0, now - state.at), policy.max_step)
    findings = _findings(found, policy.severity)
    known = {(alert.finding.store, alert.finding.identity): alert for alert in state.alerts if alert.finding.store in found}
    kept, firing, resolved = [], [], []
    for key, finding in findings.items():
        old = known.get(key)
        alert = (
            Alert(finding, since=now)
            if old is None
            else Alert(finding, since=old.since, present=old.present + step, announced=old.announced)
        )
        # Announce a problem that has lasted long enough, unless it was already announced with this severity or as critical.
        if alert.present >= policy.hold and alert.announced not in (finding.severity, Severity.CRITICAL):
            alert = replace(alert, announced=finding.severity)
            firing.append(alert)
        kept.append(alert)
    # The known alerts that this round did not find are resolved once they have been absent for `policy.hold`.
    for key, alert in known.items():
        if key in findings:
            continue
        if found[alert.finding.store] is None:
            kept.append(alert)
            continue
        if alert.finding in unjudged:
            kept.append(replace(alert, gone_at=None, absent=0))
            continue
        gone = replace(alert, gone_at=now) if alert.gone_at is None else replace(alert, absent=alert.absent + step)
        if gone.absent < policy.hold:
            kept.append(gone)
        elif gone.announced:
            resolved.append(gone)
    firing.sort(key=lambda alert: alert.announced is not Severity.CRITICAL)
    changes = Changes(now, tuple(firing), tuple(resolved)) if firing or resolved else None
    return AlertState(now, tuple(kept)), changes


def split(changes: Changes, most: int, fits: Callable[[Changes], bool]) -> tuple[Changes, Changes | None]:
    """Split the changes into a first message and the rest, which is `None` if nothing is left.

    The message has as many problems as fit, up to `most`, and always at least one.
    """

    def cut(number: int) -> tuple[Changes, Changes]:
        resolved_count = max(0, number - len(changes.firing))
        return (
            Changes(changes.at, changes.firing[:number], changes.resolved[:resolved_count]),
            Changes(changes.at, changes.firing[number:], changes.resolved[resolved_count:]),
        )

    for number in range(most, 1, -1):
        first, rest = cut(number)
        if fits(first):
            break
    else:
        first, rest = cut(1)
    return first, (rest if rest.firing or rest.resolved else None)


def still_deliverable(undelivered: Sequence[Changes], now: Micros) -> list[Changes]:
    """Return the messages that are still worth retrying, oldest first."""
    return [changes for changes in undelivered if now - changes.at < RETRY_FOR][-MAX_UNDELIVERED:]


def _findings(found: Mapping[str, Sequence[Problem] | None], least: Severity) -> dict[tuple[str, tuple[str, ...]], Finding]:
    """Return the findings by store and identity. If several problems have the same identity, a critical one is preferred."""
    findings = {}
    for store, problems in found.items():
        if problems is None:
            # The error is left out: it may quote a host, a user or a query.
            text = "the store is down, hung or missing: check its server and its URL; the watcher's log has the error"
            identity: tuple[str, ...] = (_UNAVAILABLE,)
            findings[store, identity] = Finding(store, identity, _UNAVAILABLE, Severity.CRITICAL, text)
        for each in sorted(problems or (), key=lambda each: each.severity is not Severity.CRITICAL):
            if each.severity in (least, Severity.CRITICAL):
                finding = Finding(store, each.identity, each.name, each.severity, each.summary, each.jobs, each.job)
                findings.setdefault((store, each.identity), finding)
    return findings
