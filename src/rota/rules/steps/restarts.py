"""Decides which saved steps, stream items and signals a retry from a step drops."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from difflib import get_close_matches

from rota.errors import ConfigError
from rota.model import Link
from rota.model.workflows import Restart
from rota.rules.dependencies import AT_MOST_ONCE, LEADS_TO_ONCE
from rota.rules.explain.waits import is_wait_any
from rota.rules.options import check_name
from rota.rules.steps.names import REJECTED, SIGNAL, step_of, tag_of, timeouts_before, wait_mark, wait_name

_MAX_LISTED = 20
"""The most steps that an error lists."""


def links_from_step(links: Sequence[Link], step: str) -> list[Link]:
    """Return the first link of this step and all saved after it, given `Store.steps`. An unknown step has none.

    >>> links = [Link("job", name, 0) for name in ("charge", "ship", "notify")]
    >>> [link.name for link in links_from_step(links, "ship")], links_from_step(links, "pack")
    (['ship', 'notify'], [])
    """
    first = next((at for at, link in enumerate(links) if step and step_of(link.name) == step), len(links))
    return list(links[first:])


def restart(claim: int, links: Sequence[Link], items: Iterable[tuple[Link, str | None]], keep_signals: bool = False) -> Restart:
    """Return the links and stream items that a retry from a step drops, and the signals that it keeps.

    `links` come from `links_from_step`. `items` are the job's stream items, in the order of each stream. Each is paired with
    the step that emitted it.
    """
    names = [link.name for link in links]
    return Restart(
        claim,
        names=(*names, *related_link_names(names)),
        items=_item_ranges(items, steps={step_of(name) for name in names}),
        signals=_kept_signals(links) if keep_signals else (),
    )


def _item_ranges(items: Iterable[tuple[Link, str | None]], steps: Collection[str]) -> tuple[tuple[str, int, int], ...]:
    """Return the items that these steps emitted, as ranges of consecutive numbers: (stream, first, last)."""
    ranges: list[tuple[str, int, int]] = []
    for item, step in items:
        if step not in steps:
            continue
        if ranges:
            stream, first, last = ranges[-1]
            if item.name == stream and item.n == last + 1:
                ranges[-1] = (stream, first, item.n)
                continue
        ranges.append((item.name, item.n, item.n))
    return tuple(ranges)


def _kept_signals(links: Sequence[Link]) -> tuple[tuple[str, str], ...]:
    """Return the signals that a retry keeps, as pairs of the current stored name and the new one.

    A job waits for a signal again after each timeout. The signal is stored with the last of these waits or, if it came late,
    under the name of the next. It moves to the first dropped wait, where the retry looks for it. A rejected signal is not kept.
    """
    names = {link.name for link in links}
    waits_by_signal: dict[str, list[str]] = {}
    for link in links:
        if tag_of(link.name) == SIGNAL and not is_wait_any(link):
            waits_by_signal.setdefault(step_of(link.name), []).append(link.name)
    kept: list[tuple[str, str]] = []
    for waits in waits_by_signal.values():
        first_wait, last_wait = waits[0], waits[-1]
        if wait_mark(last_wait, REJECTED) not in names:
            kept += [(last_wait, first_wait), (_next_wait(last_wait), first_wait)]
    return tuple(kept)


def related_link_names(names: Sequence[str]) -> tuple[str, ...]:
    """Return the names of the links that are not steps, but must be deleted with the steps that have these stored names.

    They are the at-most-once marks of gathers, and the signals that arrived after their last wait had timed out.
    """
    marks = [name + mark for name in names if not tag_of(name) for mark in (AT_MOST_ONCE, LEADS_TO_ONCE)]
    last_waits = {step_of(name): name for name in names if tag_of(name) == SIGNAL}
    late_signals = [_next_wait(wait) for wait in last_waits.values()]
    return (*marks, *late_signals)


def _next_wait(wait: str) -> str:
    """Return the stored name of the wait for the same signal that follows a timeout of this one."""
    return wait_name(step_of(wait), timeouts_before(wait) + 1)


def check_from_step(step: str | None, fresh: bool, keep_signals: bool = False) -> None:
    """Raise `ConfigError` unless a retry can have these options."""
    if step is not None:
        check_name("step", step)
        if fresh:
            raise ConfigError(f"fresh=True drops all steps, and from_step={step!r} keeps the earlier ones: pass only one")
    elif keep_signals:
        raise ConfigError("keep_signals=True needs from_step: to start over with the signals, pass the job's first step")


def unknown_step(job: str, links: Sequence[Link], step: str) -> ConfigError:
    """Return the error for a retry from a step that is not among a job's saved steps."""
    names = [name for name in dict.fromkeys(step_of(link.name) for link in links) if name]
    listed = ", ".join(map(repr, names[:_MAX_LISTED]))
    more = f" and {len(names) - _MAX_LISTED:,} more" if len(names) > _MAX_LISTED else ""
    close = "".join(f" (did you mean {name!r}?)" for name in get_close_matches(step, names, 1))
    choice = f"pass one of {listed}{more}" if names else "it has none"
    return ConfigError(
        f"job {job} has no saved step {step!r}{close}, so nothing was retried: {choice}. A plain retry runs the steps that are "
        "not saved"
    )
