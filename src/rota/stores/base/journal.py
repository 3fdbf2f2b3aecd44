"""Checks that a store still has the links that a run has written or read."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from operator import attrgetter

from rota.model import Link

Query = tuple[str, int, str, tuple[str, int] | None]
"""The arguments of `WorkflowStore.links`."""
ReadLinks = Callable[[str, int, str, tuple[str, int] | None], list[Link]]

_PAGE = 500


def has_links(read: ReadLinks, known: Sequence[Link]) -> bool:
    """Return whether each of these links is stored with its outcome, and with its result unless that is `None`."""
    return all(has_page(read(*query), page) for query, page in pages(known))


def pages(known: Sequence[Link]) -> Iterator[tuple[Query, list[Link]]]:
    """Yield the links in groups, each with the query that reads it."""
    for (job, name, _), group in groupby(sorted(known, key=attrgetter("name", "n")), lambda k: (k.job, k.name, k.n // _PAGE)):
        page = list(group)
        first, last = page[0].n, page[-1].n
        yield (job, last - first + 1, name, (name, first - 1) if first else None), page


def has_page(read: Sequence[Link], page: Sequence[Link]) -> bool:
    stored = {link.n: link for link in read}
    for link in page:
        found = stored.get(link.n)
        if found is None or found.outcome is not link.outcome or link.result not in (None, found.result):
            return False
    return True
