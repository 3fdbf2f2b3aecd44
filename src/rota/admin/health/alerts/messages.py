"""The text of an alert."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal
from urllib.parse import quote

from rota._utils.clock import Micros, to_datetime
from rota._utils.formats import elapsed, plural
from rota.admin.health.alerts.rules import Alert, Changes, Finding
from rota.admin.health.problems.kinds import Severity
from rota.codec.text import one_line

_MAX_SUMMARY = 600
_MARKUP = re.compile(r"[@<]|\](?=\()")
"""What starts a mention, a tag or the target of a link in a chat service."""


@dataclass(frozen=True)
class Message:
    """A plain text message. The title has no text from a store, because it becomes a mail header."""

    title: str
    body: str
    kind: Literal["info", "success", "warning", "failure"]
    subject: str = ""
    """The task and queue of the first problem, on one line, for a pager's title."""


def compose(changes: Changes, host: str, dashboard: str | None) -> Message:
    """Return the message for a round. `host` is the machine of the watcher."""

    def firing(alert: Alert) -> str:
        finding = alert.finding
        jobs = f" ({plural(finding.jobs)})" if finding.jobs else ""
        link = f"\n{_link(dashboard, finding)}" if dashboard else ""
        return f"{finding.severity.upper()} {_label(finding)}: {_summary(finding)}{jobs}\nSince {_time(alert.since)}.{link}"

    def resolved(alert: Alert) -> str:
        lasted = elapsed(alert.since, changes.at if alert.gone_at is None else alert.gone_at)
        return f"RESOLVED {_label(alert.finding)}: began {_time(alert.since)}, lasted {lasted}.\nWas: {_summary(alert.finding)}"

    body = "\n\n".join([*map(firing, changes.firing), *map(resolved, changes.resolved)])
    subject = _subject((changes.firing or changes.resolved)[0].finding)
    if not changes.firing:
        return Message(f"Rota on {host}: resolved: {_names(changes.resolved)}", body, "success", subject)
    severity = changes.firing[0].finding.severity
    title = f"Rota on {host}: {severity}: {_names(changes.firing)}"
    return Message(title, body, "failure" if severity is Severity.CRITICAL else "warning", subject)


def compose_test(host: str, dashboard: str | None) -> Message:
    body = "Alerts from rota check reach you here. Nothing needs to be done."
    return Message(f"Rota on {host}: test message", f"{body}\n{dashboard}/" if dashboard else body, "info")


def _subject(finding: Finding) -> str:
    named = [f"{kind} {name}" for kind, name in (("task", finding.task), ("queue", finding.queue)) if name]
    # The replacement adds a zero-width space after each match, so that chat services do not treat it as markup.
    return _MARKUP.sub("\\g<0>\u200b", one_line(", ".join(named)))


def _names(alerts: Sequence[Alert]) -> str:
    more = f" and {len(alerts) - 1:,} more" if len(alerts) > 1 else ""
    return _label(alerts[0].finding) + more


def _label(finding: Finding) -> str:
    return f"{finding.name} in {finding.store}" if finding.store else finding.name


def _summary(finding: Finding) -> str:
    """Return the summary on one line, with mentions broken by a zero-width space: chat services find them in plain text too."""
    text = one_line(finding.summary)
    if len(text) > _MAX_SUMMARY:
        # Cut the middle, because the advice is at the end.
        text = f"{text[: _MAX_SUMMARY // 2]}…{text[-_MAX_SUMMARY // 2 :]}"
    return _MARKUP.sub("\\g<0>\u200b", text)


def _link(dashboard: str, finding: Finding) -> str:
    store = f"/stores/{finding.store}" if finding.store else ""
    job = f"jobs/{quote(finding.job, safe='')}" if finding.job else ""
    return f"{dashboard}{store}/{job}"


def _time(at: Micros) -> str:
    return f"{to_datetime(at):%Y-%m-%d %H:%M:%S} UTC"
