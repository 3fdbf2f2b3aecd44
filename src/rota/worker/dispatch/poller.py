"""The poller, which decides when to claim and from which queues, using store notifications and periodic polls."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterable, Mapping, Sequence

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.codec.pending import PENDING_PREFIX
from rota.model import AdmissionResult, Claimed, ClaimRequest
from rota.rules.prefetch import MAX_CLAIM_BYTES
from rota.stores.base import Store
from rota.worker.dispatch.foreign_tasks import ForeignTasks
from rota.worker.registration import Registration

log = logging.getLogger("rota")
_RECHECK_DELAYS = (0.02, 0.2, 1.0)
"""Seconds after going idle at which to poll again: an insert that began before that sends no notification."""
_REFRESH_INTERVAL = 1.0
"""Maximum seconds between checks of scheduled jobs and the queue list while notifications keep yielding jobs."""
_QUEUE_MEMORY = 60.0
"""Seconds for which a worker that serves all queues keeps claiming from an empty one: limits may be holding its jobs."""
_MAX_REMEMBERED_QUEUES = 100
"""Maximum number of such queues. Each makes a claim slightly more expensive."""
_LOCKED_RETRY = 0.05
"""Seconds before retrying due jobs that another transaction has locked."""
_QUIET_FACTOR = 4
"""A claim that skips jobs may pass a large backlog. Notifications then wait for this many times its duration."""
_PROMOTE_BATCH = 500
"""Maximum number of scheduled jobs to promote in one call."""


class Poller:
    """Used only by the dispatcher thread, except for `notify`.

    A worker that runs out of jobs marks itself asleep in the store and is notified from then on. While it is awake, inserts
    send it no notification and it claims with every batch of outcomes.
    """

    def __init__(
        self,
        store: Store,
        registration: Registration,
        now: Callable[[], Micros | None],
        queues: Sequence[str] | None,
        declared_queues: Iterable[str],
        poll: float,
        limits: bool = False,
    ) -> None:
        self._store = store
        self._registration = registration
        self._now = now
        self._serves_all = queues is None
        self._base = tuple(dict.fromkeys(declared_queues if queues is None else queues))
        """Queues that are always claimed from: the configured ones or, if it serves all, those that its tasks declare."""
        self._queues = self._base
        """Queues to claim from: all known ones that are not paused."""
        self.paused: frozenset[str] = frozenset()
        """The paused queues, as of the last refresh."""
        self._paused_as_of = float("-inf")
        self._pauses_due_at = 0.0
        self._seen: dict[str, float] = {}
        """When each discovered queue last had queued jobs, most recent last."""
        self._poll = poll
        self._limits = limits
        self._notified = False
        self._asleep_as: str | None = None
        self._full_claims = 0
        self._cursor: Mapping[str, Claimed] = {}
        self._rescan_at = 0.0
        self._poll_times: list[float] = []
        self._limit_opens_at: float | None = None
        """When a rate limit or cooldown next admits a job."""
        self._promote_at = 0.0
        self.releasing = False
        """Whether this worker has finished a job that others wait for, and `promote` has not dealt with all of them."""
        self._in_chain = False
        """Whether the latest job received an output without `promote`. Its completion may then release the next to claim."""
        self._was_asked_to_promote = False
        self._queues_at = 0.0
        self.foreign = ForeignTasks(store, registration)
        self._requested_at = self._quiet_until = 0.0
        self.should_claim = True
        """Whether there may be jobs that no claim has covered yet."""
        self.notifications = 0
        """How often the poller has learned that there may be new jobs. A claim covers only those from before it was sent."""

    def notify(self) -> None:
        """Signal that there may be new jobs. Any thread may call this."""
        self._notified = True

    @property
    def asleep(self) -> bool:
        """Whether the store notifies this worker of new jobs."""
        return self._asleep_as == self._registration.id

    def update(self) -> None:
        """Process notifications and expired timers."""
        now = time.monotonic()
        if self._notified and now >= self._quiet_until:
            self._notified = False
            self._expect_jobs()
            self._promote_at = min(self._promote_at, now + _REFRESH_INTERVAL)
            self._refresh_pauses_by(self._paused_as_of + _REFRESH_INTERVAL)  # the notification may also be for a pause
        if self._limit_opens_at is not None and now >= self._limit_opens_at:
            self._limit_opens_at = None
            self.should_claim = True
        if self._poll_times and now >= self._poll_times[0]:
            self._poll_times = self._poll_times[1:] or [now + self._poll]
            # Held jobs are not queued, so only a claim shows whether their limit admits them.
            if self._limits or self._anything_queued():
                self._expect_jobs()

    def claim_request(self, size: int, finishing: bool) -> ClaimRequest | None:
        """Return the claim to send, if any. An idle worker is notified of new jobs, so it need not claim after each job."""
        if size <= 0 or not (self.should_claim or (finishing and (self._in_chain or not self.asleep))):
            return None
        if time.monotonic() - self._paused_as_of >= _REFRESH_INTERVAL:
            self._refresh_pauses()
        request = self._request(size, self._claim_cursor())
        if skip := self.foreign.current():
            self._requested_at = time.monotonic()
            return replace(request, skip_tasks=skip)
        return request

    def rescan(self) -> None:
        """Claim from the start of the queues again, where released jobs are."""
        self._cursor = {}
        self.should_claim = True

    def served_queues(self) -> tuple[str, ...]:
        """Return the queues for a handover. Handovers may replace claims for long, so this also looks for new queues."""
        now = time.monotonic()
        if now - self._paused_as_of >= _REFRESH_INTERVAL:
            self._refresh_pauses()
        if self._serves_all and now >= self._queues_at and self._anything_queued():
            self.should_claim = True
        return self._queues

    def request_on_notify(self, size: int) -> ClaimRequest | None:
        """Return the claim to send as soon as the store notifies this worker."""
        return self._request(size, {}) if size > 0 and self.asleep and not self.foreign.by_queue else None

    def after_claim(self, request: ClaimRequest, claimed: Sequence[Claimed]) -> None:
        """Decide from a claim's result whether more jobs remain, and mark the worker asleep or awake in the store."""
        if claimed:
            self._in_chain = not self._was_asked_to_promote and claimed[-1].args.startswith(PENDING_PREFIX)
            self._was_asked_to_promote = False
        if len(claimed) >= request.limit or request.may_be_cut(job.args for job in claimed):
            self._cursor = {**self._cursor, **{job.queue: job for job in claimed}}  # jobs arrive in claim order
            self._after_full()
            return
        self._cursor = {}
        self._full_claims = 0
        now = time.monotonic()
        self.should_claim = False
        if request.skip_tasks:
            self._quiet_until = now + min(_QUIET_FACTOR * (now - self._requested_at), _REFRESH_INTERVAL)
        if not claimed:  # the notification may be for an earlier scheduled job, a new queue or a pause
            self._promote_at = now
            self._refresh_pauses_by(max(now, self._paused_as_of + _LOCKED_RETRY))
        if self._serves_all and (not claimed or now >= self._queues_at):
            self.should_claim = self._new_queues(request)
        elif self._serves_all and (not self._poll_times or self._poll_times[0] > self._queues_at):
            self._poll_times.insert(0, self._queues_at)  # the notification may also be for a new queue
        fell_asleep = not self.asleep
        if fell_asleep:
            self._set_asleep(True)
            self.should_claim = True  # once more, for jobs inserted before the store knew
        if fell_asleep or not self._poll_times:
            self._poll_times = [now + wait for wait in _RECHECK_DELAYS if fell_asleep and wait < self._poll] + [
                now + self._poll
            ]

    def after_admission(self, request: ClaimRequest, found: AdmissionResult) -> None:
        """Like `after_claim`, for a claim under limits. Also records when the limits next admit a held job."""
        if found.more or len(found.claimed) >= min(request.limit, request.slots):
            self._after_full()
        else:
            self.after_claim(request, found.claimed)
        self._limit_opens_at = None if found.next_in is None else time.monotonic() + found.next_in / SECOND

    def step_aside(self) -> None:
        """Mark this worker awake because it cannot claim, so that the store wakes others instead."""
        self._set_asleep(False)

    def check_pauses(self, jobs_wait: bool) -> None:
        """Refresh the paused queues if one may have been paused or resumed, or a pause is ending.

        While prefetched jobs wait for a slot, refresh periodically: they would start without another claim.
        """
        if jobs_wait:
            self._refresh_pauses_by(self._paused_as_of + _REFRESH_INTERVAL)
        if time.monotonic() >= self._pauses_due_at:
            self._refresh_pauses()

    def promote_now(self) -> None:
        """Make the next `promote` call the store, because jobs are waiting for one that has finished."""
        self._promote_at, self.releasing = 0.0, True
        self._was_asked_to_promote = True

    def promote(self) -> None:
        """Queue the scheduled jobs that are due or no longer wait for others, and record when the next one is."""
        now = time.monotonic()
        if now < self._promote_at:
            return
        promoted = self._store.promote(_PROMOTE_BATCH, self._now())
        self.releasing = self.releasing and promoted.more
        if promoted.expired:
            log.warning("jobs expired before they started and were cancelled: %d", promoted.expired)
        # A due job that was not promoted is locked by someone else, so do not retry in a tight loop.
        wait = (
            self._poll
            if promoted.next_in is None
            else max(promoted.next_in / SECOND, 0.0 if promoted.count or promoted.more else _LOCKED_RETRY)
        )
        # A new job may be due sooner and notifies only idle workers, so a busy worker checks every second.
        self._promote_at = now + (
            0.0 if promoted.count == _PROMOTE_BATCH else min(wait, self._poll if self.asleep else _REFRESH_INTERVAL)
        )
        if promoted.count:
            self._expect_jobs()

    def next_at(self) -> float:
        """Return the time of the poller's next timer."""
        times = [self._promote_at, self._pauses_due_at, *self._poll_times[:1]]
        if self._notified and self._quiet_until:
            times.append(self._quiet_until)
        return min(times if self._limit_opens_at is None else [*times, self._limit_opens_at])

    def _expect_jobs(self) -> None:
        """Make a claim due, whatever a pending one returns."""
        self.notifications += 1
        self.should_claim = True

    def _request(self, size: int, behind: Mapping[str, Claimed]) -> ClaimRequest:
        """The store checks for pauses too: this worker may not have learned of one yet."""
        worker = self._registration.id
        return ClaimRequest(worker, self._queues, size, behind=behind, max_bytes=MAX_CLAIM_BYTES, skip_paused=True)

    def _claim_cursor(self) -> Mapping[str, Claimed]:
        """Return where the last claim ended, to resume there during a backlog. Claims periodically rescan from the start."""
        now = time.monotonic()
        if not self._full_claims or now >= self._rescan_at:
            self._cursor = {}
            self._rescan_at = now + _REFRESH_INTERVAL
        return self._cursor

    def _after_full(self) -> None:
        self._full_claims += 1
        self.should_claim = True
        self._poll_times = []
        if self._full_claims == 1:
            return
        if self.asleep:
            self._set_asleep(False)
        if self._serves_all and time.monotonic() >= self._queues_at:
            self._anything_queued()  # a backlog in known queues must not hide a new queue

    def _set_asleep(self, asleep: bool) -> None:
        worker = self._registration.id
        self._store.rest(worker, asleep)
        self._asleep_as = worker if asleep else None

    def _anything_queued(self) -> bool:
        """Return whether a served queue has jobs. This only reads, so that an idle worker writes nothing."""
        names = dict.fromkeys(self._store.queues())
        now = time.monotonic()
        self._queues_at = now + _REFRESH_INTERVAL
        if not self._serves_all:
            return any(name in names for name in self._queues)
        before = [(name, at) for name, at in self._seen.items() if name not in names and now - at < _QUEUE_MEMORY]
        self._seen = dict(before[-_MAX_REMEMBERED_QUEUES:]) | dict.fromkeys(names, now)
        self._select_queues()
        return not self.paused.issuperset(names)

    def _refresh_pauses(self) -> None:
        found = self._store.paused(self._now())
        self._paused_as_of = now = time.monotonic()
        self._pauses_due_at = float("inf") if found.next_in is None else now + max(found.next_in / SECOND, _LOCKED_RETRY)
        if found.queues != self.paused:
            if not found.queues >= self.paused:
                self._expect_jobs()
            self.paused = found.queues
            self._select_queues()

    def _refresh_pauses_by(self, at: float) -> None:
        self._pauses_due_at = min(self._pauses_due_at, at)

    def _select_queues(self) -> None:
        """Leave paused queues out of claims. That adds no cost to a claim, and a claim with no queues is free."""
        self._queues = tuple(name for name in dict.fromkeys([*self._base, *self._seen]) if name not in self.paused)

    def _new_queues(self, request: ClaimRequest) -> bool:
        """Return whether jobs are waiting in queues that the claim did not include."""
        self._anything_queued()
        return not set(self._queues) <= set(request.queues)
