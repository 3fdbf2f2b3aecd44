"""Counts the followers that a change of jobs takes with it, for its confirmation, its result and its audit record."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Sequence, Set

from msgspec import Struct

from rota._utils.ids import is_id
from rota.admin.jobs import in_batches
from rota.stores.base import Store
from rota.stores.previews import previews

MAX_FOLLOWERS = 1_000
"""The highest figure. More followers are reported as "at least" this many."""
MAX_LINKS = 10_000
"""The most links to one batch of jobs that are read."""

Selected = Callable[[list[str]], Iterable[str]]
"""Returns those of the given ids that the change itself takes."""


class FollowerCount(Struct, frozen=True, omit_defaults=True):
    """The followers that were found so far. It keeps their ids, because jobs of several batches may have the same follower."""

    ids: frozenset[str] = frozenset()
    partial: bool = False
    """Whether a bound has stopped the search, so that there may be more."""

    def __add__(self, other: FollowerCount) -> FollowerCount:
        return FollowerCount(self.ids | other.ids, self.partial or other.partial)

    def __sub__(self, ids: Set[str]) -> FollowerCount:
        return FollowerCount(self.ids - ids, self.partial)

    def __bool__(self) -> bool:
        """Return whether there may be any followers."""
        return bool(self.ids) or self.partial

    @property
    def is_full(self) -> bool:
        """Whether further followers would not change the figure."""
        return len(self.ids) > MAX_FOLLOWERS

    def amount(self, noun: str) -> str:
        """
        >>> FollowerCount(frozenset("ab"), partial=True).amount("follower")
        'at least 2 followers'
        """
        figure = min(len(self.ids), MAX_FOLLOWERS)
        return f"{'at least ' * (self.partial or self.is_full)}{figure:,} {noun}{'' if figure == 1 else 's'}"

    @property
    def warning(self) -> str:
        """What a cancel or a delete does to these followers."""
        verb = "depends" if len(self.ids) == 1 else "depend"
        who = f"{self.amount('other job')} {verb}" if self.ids else "other jobs may depend"
        return (
            f"{who} on these. Those that need them to succeed are cancelled too, with their own followers; "
            "the rest go on without them"
        )

    @property
    def audited(self) -> str:
        """The end of a cancel's or a delete's description in the audit log."""
        if self.ids:
            return f", which had {self.amount('follower')}"
        return ", which may have had followers" if self.partial else ""


def find_followers(
    store: Store, ids: Sequence[str], known: FollowerCount, taken: Container[str], selected: Selected = lambda ids: ()
) -> dict[str, FollowerCount]:
    """Return the unfinished followers of each of these jobs that is unfinished and may have some.

    The result leaves out the followers that are `known` already, and those that the change itself takes: `taken` has their
    ids, or `selected` returns them.
    """
    ids = [id for id in ids if is_id(id)]
    if known.is_full:
        return dict.fromkeys(ids, FollowerCount(partial=True))
    links = store.unfinished_followers(ids, MAX_LINKS)
    is_partial = len(links) == MAX_LINKS
    waiting: set[str] = set()
    for batch in in_batches(list({id for _, id in links if id not in known.ids and id not in taken})):
        if len(waiting) > MAX_FOLLOWERS:
            is_partial = True
            break
        # The store may be a tenant's view, whose `get` hides the jobs of others.
        if others := list(set(batch).difference(selected(list(batch)))):
            waiting.update(job.id for job in previews(store).get(others) if not job.cancelling)
    found: dict[str, set[str]] = {id: set() for id in ids} if is_partial else {}
    for parent, id in links:
        if id in waiting:
            found.setdefault(parent, set()).add(id)
    return {parent: FollowerCount(frozenset(each), is_partial) for parent, each in found.items()}


def total(counts: Iterable[FollowerCount]) -> FollowerCount:
    counts = list(counts)
    return FollowerCount(frozenset(id for each in counts for id in each.ids), any(each.partial for each in counts))
