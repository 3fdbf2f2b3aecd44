"""What a retry from a step forgets."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from difflib import get_close_matches

from rota.errors import ConfigError
from rota.model import Link
from rota.model.workflows import Restart
from rota.rules.dependencies import AT_MOST_ONCE, LEADS_TO_ONCE
from rota.rules.explain.waits import is_any
from rota.rules.options import check_name
from rota.rules.steps.names import REJECTED, SIGNAL, split_name, timeouts_before, wait_mark, wait_name

_MAX_LISTED = 20
"""The most steps that an error lists."""


def forgotten(links: Sequence[Link], step: str) -> list[Link]:
    """Return the first link of this step and all saved after it, given `Store.steps`. An unknown step has none.

    >>> links = [Link("job", name, 0) for name in ("charge", "ship", "notify")]
    >>> [link.name for link in forgotten(links, "ship")], forgotten(links, "pack")
    (['ship', 'notify'], [])
    """
    first = next((at for at, link in enumerate(links) if step and split_name(link.name)[0] == step), len(links))
    return list(links[first:])


def restart(claim: int, links: Sequence[Link], items: Iterable[tuple[Link, str | None]], keep_signals: bool = False) -> Restart:
    """Return what goes with these `forgotten` links. `items` are in the order of each stream, with their steps."""
    names = [link.name for link in links]
    steps = {split_name(name)[0] for name in names}
    ranges: list[tuple[str, int, int]] = []
    for item, step in items:
        if step in steps:
            continues = ranges and (ranges[-1][0], ranges[-1][2]) == (item.name, item.n - 1)
            first = ranges.pop()[1] if continues else item.n
            ranges.append((item.name, first, item.n))
    waits: dict[str, list[str]] = {}
    for link in links:
        if split_name(link.name)[1] == SIGNAL and not is_any(link):
            waits.setdefault(split_name(link.name)[0], []).append(link.name)
    signals: list[tuple[str, str]] = []
    for signal, each in waits.items():
        late = wait_name(signal, timeouts_before(each[-1]) + 1)
        if keep_signals and wait_mark(each[-1], REJECTED) not in names:
            signals += [(each[-1], each[0]), (late, each[0])]
    return Restart(claim, (*names, *marks_of(names)), tuple(ranges), tuple(signals))


def marks_of(names: Sequence[str]) -> tuple[str, ...]:
    """Return the names of the links that go with these saved steps without being steps: marks, and signals that came late."""
    marks = [name + mark for name in names if not split_name(name)[1] for mark in (AT_MOST_ONCE, LEADS_TO_ONCE)]
    last = {split_name(name)[0]: name for name in names if split_name(name)[1] == SIGNAL}
    return (*marks, *(wait_name(signal, timeouts_before(wait) + 1) for signal, wait in last.items()))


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
    names = [name for name in dict.fromkeys(split_name(link.name)[0] for link in links) if name]
    listed = ", ".join(map(repr, names[:_MAX_LISTED]))
    more = f" and {len(names) - _MAX_LISTED:,} more" if len(names) > _MAX_LISTED else ""
    close = "".join(f" (did you mean {name!r}?)" for name in get_close_matches(step, names, 1))
    choice = f"pass one of {listed}{more}" if names else "it has none"
    return ConfigError(
        f"job {job} has no saved step {step!r}{close}, so nothing was retried: {choice}. A plain retry runs the steps that are "
        "not saved"
    )
