"""Dependencies and steps in eager mode, where every job has finished by the time that another can refer to it."""

from __future__ import annotations

from collections import Counter, OrderedDict
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.errors import JobNotFound, NotSupported
from rota.model import AFTER, JobRow, Link, NewJob, State, Waiting
from rota.model.jobs import Envelope
from rota.model.workflows import NO_TIMING, Appended, Timing
from rota.rules.steps.names import INBOX, STREAM, tag_of

_MAX_OUTCOMES = 100_000
"""How many finished jobs are remembered as possible parents."""


class EagerWorkflows:
    """Keeps the outcomes and links of the latest eager jobs. Implements `rota.stores.base.steps.JournalStore`."""

    def __init__(self, run: Callable[[NewJob], object]) -> None:
        self._run = run
        self._outcomes: OrderedDict[str, JobRow] = OrderedDict()
        self._links: dict[str, list[Link]] = {}
        self._running: set[str] = set()
        self._posted: dict[str, list[Link]] = {}

    def check_parents(self, jobs: Sequence[NewJob]) -> None:
        """Raise `JobNotFound` unless each parent has finished, or comes earlier among these jobs."""
        earlier: set[str] = set()
        for job in jobs:
            for link in job.after:
                if link.parent not in self._outcomes and link.parent not in earlier:
                    raise JobNotFound(f"no job {link.parent} has finished in eager mode, so {job.task} cannot run after it")
            earlier.add(job.id)

    @contextmanager
    def delivering(self, envelope: Envelope, now: Micros) -> Iterator[None]:
        """Give its message to the envelope's job, which runs in the block."""
        id = envelope.job.id
        self._posted[id] = [Link(id, envelope.inbox, 1, outcome=State.SUCCEEDED, result=envelope.value, arrival=now)]
        try:
            yield
        finally:
            del self._posted[id]

    @contextmanager
    def running(self, job: NewJob) -> Iterator[str | None]:
        """Let a job save steps during the block. Yield the reason to cancel it, if a parent that it needs did not succeed."""
        links = [self._link(job.id, AFTER, n, each.parent, each.strict, each.output) for n, each in enumerate(job.after, 1)]
        failed = next((link for link in links if link.strict and link.outcome is not State.SUCCEEDED), None)
        links += self._posted.get(job.id, ())
        self._links[job.id] = links
        self._running.add(job.id)
        try:
            yield None if failed is None else f"job {failed.parent} {failed.outcome}: {failed.reason}"
        finally:
            self._running.discard(job.id)
            if not links or job.id not in self._outcomes:
                del self._links[job.id]

    def finished(self, row: JobRow) -> None:
        self._outcomes[row.id] = replace(row, args="{}", context=None)
        if len(self._outcomes) > _MAX_OUTCOMES:
            self._links.pop(self._outcomes.popitem(last=False)[0], None)

    def rows(self, id: str) -> list[JobRow]:
        """Return the finished job with this id, without its arguments, if it is remembered."""
        return [self._outcomes[id]] if id in self._outcomes else []

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        named = (link for link in self._links.get(job, ()) if name in (None, link.name))
        rest = (link for link in named if after is None or (link.name, link.n) > after)
        return sorted(rest, key=lambda link: (link.name, link.n))[:limit]

    def first_links(self, job: str, names: Sequence[str]) -> list[Link]:
        return [link for name in names for link in self.links(job, 1, name, (name, 0))]

    def small_links(self, job: str, places: Sequence[tuple[str, int]], max_bytes: int) -> list[Link]:
        wanted = set(places)
        links = (link for link in self._links.get(job, ()) if (link.name, link.n) in wanted)
        return [link for link in links if len((link.result or "").encode()) <= max_bytes]

    def steps(self, job: str, times: bool = False) -> list[Link]:
        return [link for link in self._links.get(job, ()) if link.parent is None and not link.n]

    def followers(self, parent: str, limit: int, after: str | None = None) -> list[str]:
        found = (job for job, links in list(self._links.items()) if any(link.parent == parent for link in links))
        return sorted(job for job in found if after is None or job > after)[:limit]

    def waiting(self, ids: Sequence[str], name: str | None = None) -> dict[str, Waiting]:
        found = {}
        for id in ids:
            counts = Counter(link.outcome for link in self._links.get(id, ()) if link.parent and name in (None, link.name))
            if total := counts.total():
                found[id] = Waiting(total, counts[State.SUCCEEDED], total - counts[State.SUCCEEDED], 0)
        return found

    def append_step(
        self,
        worker: str,
        job: str,
        claim: int,
        known: Sequence[Link],
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
        timing: Timing = NO_TIMING,
    ) -> Appended:
        if job not in self._running:
            return Appended.LOST
        links = self._links[job]
        started_at, took = timing
        links.append(Link(job, name, 0, outcome=State.SUCCEEDED, result=result, started_at=started_at, took=took))
        for n, child in enumerate(children, 1):
            self._run(child)
            links.append(self._link(job, name, n, child.id, strict=False, output=True))
        return Appended.SAVED

    def append_links(
        self, worker: str, job: str, claim: int, known: Sequence[Link], links: Sequence[Link], durable: bool
    ) -> Appended:
        if job not in self._running:
            return Appended.LOST
        self._links[job] += links
        return Appended.SAVED

    def server_start(self) -> int:
        return 0

    def signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        raise NotSupported(
            "eager mode runs a job when it is enqueued, so no signal can reach it: use rota.testing.fresh_store(app)"
        )

    def take_message(self, worker: str, job: str, claim: int, known: Sequence[Link], inbox: str, wait: str) -> Appended:
        links = self._links[job]
        links[:] = [replace(link, name=wait) if link.name == inbox else link for link in links]
        return Appended.SAVED

    def unread_messages(self, job: str, limit: int) -> list[Link]:
        return [link for link in self._links.get(job, ()) if tag_of(link.name) == INBOX][:limit]

    def last_items(self, job: str) -> list[Link]:
        items = {link.name: link for link in self._links.get(job, ()) if tag_of(link.name) == STREAM}
        return list(items.values())

    def _link(self, job: str, name: str, n: int, parent: str, strict: bool, output: bool) -> Link:
        row = self._outcomes[parent]
        return Link(job, name, n, parent, strict, output, row.state, row.result if output else None, row.reason)
