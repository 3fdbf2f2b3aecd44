"""The fetcher of a worker that has slots for single queues, or a cap on its prefetch."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import count

from msgspec.structs import replace

from rota.execution.attempt import Attempt
from rota.model import AdmissionResult, Claimed, ClaimRequest, Permits, Released
from rota.rules.limits.admission import HORIZON
from rota.rules.limits.pacing import capped_horizon
from rota.rules.options import MAX_INT32
from rota.tasks.app_protocol import App
from rota.worker.dispatch.completer import EndedAttempt
from rota.worker.dispatch.fetcher import Fetcher, PendingRequest
from rota.worker.dispatch.poller import Poller
from rota.worker.hooks import HookThread
from rota.worker.registration import Registration
from rota.worker.shutdown import Shutdown
from rota.worker.slots import Slots

_SURPLUS = Released("its worker had no slot for it", keeps_position=True)


class BoundedFetcher(Fetcher):
    """Never claims more jobs than `Slots.queue_slots` and `Slots.prefetch` allow.

    A claim has one size for all its queues, so it is no larger than the free slots of any of them. Such small claims would slow
    a backlog in the other queues. After a small claim that came back full, the next therefore skips the narrowest queue, until
    one claim has had its full size. `uncommitted` returns the attempts whose own transaction may still be rolled back.
    """

    def __init__(
        self,
        app: App,
        slots: Slots,
        registration: Registration,
        poller: Poller,
        shutdown: Shutdown,
        hooks: HookThread,
        requests: Collection[PendingRequest],
        uncommitted: Callable[[], Collection[Attempt]],
    ) -> None:
        super().__init__(app, slots, registration, poller, shutdown, hooks, requests)
        self._uncommitted = uncommitted
        self._occupants: list[Attempt] = []
        """The claimed jobs of the queues that have their own slots. Some may have ended."""
        self._skipped: set[str] = set()
        """The queues that have narrowed a claim since the last one of full size."""
        self._unseen: set[str] = set()
        """The queues that a claim has left out. They may have jobs of which no notification will come."""
        self._other_turn: tuple[str, int] | None = None
        """Whose turn it is in the claims that skip a queue."""
        self._skips = count()
        self._horizon = HORIZON
        """How far ahead claims reserve start times."""
        if slots.queue_slots:
            poller.ask_for_backup()

    def claim_request(self, worker: str, finishing: bool) -> ClaimRequest | None:
        self._look_at_unseen()
        return self.narrow(super().claim_request(worker, finishing), self._skipped)

    def request_on_notify(self) -> ClaimRequest | None:
        return self.narrow(super().request_on_notify())

    def should_claim(self) -> bool:
        self._look_at_unseen()
        return super().should_claim()

    def claim_size(self) -> int:
        served, own = self._registration.row.queues, self._slots.queue_slots
        if served is not None and own.keys() >= set(served) and max(self._free_by_queue().values()) <= 0:
            return 0
        return min(super().claim_size(), self._spare())

    def max_starts(self, request: ClaimRequest) -> int:
        return max(1, min(super().max_starts(request), self._largest(request.queues, self._free_by_queue())))

    def begin(
        self, claimed: list[Claimed], worker: str, permits: Mapping[str, Permits], sample: Sequence[Claimed] | None = None
    ) -> list[EndedAttempt]:
        """Also release what exceeds a bound: a store may deliver a job while a claim is under way."""
        if not claimed:
            return []
        spare = self._spare()
        free = self._free_by_queue()
        fitting: list[Claimed] = []
        surplus: list[EndedAttempt] = []
        for job in claimed:
            if len(fitting) >= spare or free.get(job.queue, 1) <= 0:
                surplus.append((Attempt.unknown(job, worker, permits.get(job.id, ())), _SURPLUS))
                continue
            fitting.append(job)
            if job.queue in free:
                free[job.queue] -= 1
        if surplus:
            self._poller.rescan()
        return super().begin(fitting, worker, permits, sample) + surplus

    def attempts(self, claimed: list[Claimed], worker: str, permits: Mapping[str, Permits]) -> list[Attempt]:
        attempts = super().attempts(claimed, worker, permits)
        if own := self._slots.queue_slots:
            self._occupants = self._current_occupants() + [each for each in attempts if each.job.queue in own]
        return attempts

    def observe_claim(self, request: ClaimRequest, claimed: list[Claimed], notifications: int) -> None:
        super().observe_claim(self._widen(request), claimed, notifications)
        self._choose_skipped(request)

    def observe_admission(self, request: ClaimRequest, found: AdmissionResult) -> None:
        rotation, used = self._poller.turns.rotation, request.rotation
        if rotation is not None and used is not None and used is not rotation and self._skipped:
            self._other_turn = used.queue_turn
            skipped = sorted(self._skipped)
            rotation.queue_turn = (skipped[next(self._skips) % len(skipped)], 0)  # they have missed their turns
        if request.starts and (prefetch := self._slots.prefetch) is not None:
            is_crowded = len(found.claimed) >= request.limit and 2 * self._slots.deferred > self._slots.capacity + prefetch
            self._horizon = capped_horizon(self._horizon, is_crowded=is_crowded)
        super().observe_admission(self._widen(request), found)
        self._choose_skipped(request)

    def narrow(self, request: ClaimRequest | None, skip: Collection[str] = ()) -> ClaimRequest | None:
        """Return the request without the full queues, and no larger than the others allow.

        The queues in `skip` are left out too if they would make it smaller.
        """
        if request is None:
            return None
        free = self._free_by_queue()
        wanted = request.limit * self._slots.deferred_per_slot
        not_full = tuple(queue for queue in request.queues if free.get(queue, 1) > 0)
        queues = tuple(queue for queue in not_full if queue not in skip or free[queue] >= wanted) or not_full
        self._unseen |= free.keys() - set(queues)
        if (limit := min(request.limit, self._largest(queues, free))) <= 0:
            return None
        rotation = request.rotation
        if rotation is not None and rotation.weights and queues != not_full:
            rotation = replace(rotation, queue_turn=self._other_turn)
        slots = min(request.slots, limit)
        return replace(request, queues=queues, limit=limit, slots=slots, rotation=rotation, horizon=self._horizon)

    def _widen(self, request: ClaimRequest) -> ClaimRequest:
        """Return the request as the poller must see it, which would claim again at once for a queue that was left out."""
        return replace(request, queues=tuple(dict.fromkeys((*request.queues, *self._slots.queue_slots))))

    def _choose_skipped(self, request: ClaimRequest) -> None:
        own = self._slots.queue_slots
        narrowing = [queue for queue in request.queues if queue in own and queue not in self._skipped]
        if narrowing and self._poller.in_backlog:
            self._skipped.add(min(narrowing, key=own.__getitem__))
        else:
            self._skipped.clear()

    def _look_at_unseen(self) -> None:
        """Make a claim due if a queue that was left out has a free slot."""
        if unseen := self._unseen.intersection(self._poller.queues.names):
            free = self._free_by_queue()
            if opened := {queue for queue in unseen if free[queue] > 0}:
                self._unseen -= opened
                self._poller.expect_jobs()

    def _largest(self, queues: Iterable[str], free: Mapping[str, int]) -> int:
        """Return the most jobs that a claim from these queues may take."""
        return min([self._spare(), *(free[queue] for queue in queues if queue in free)])

    def _free_by_queue(self) -> dict[str, int]:
        """Return the free slots of each queue that has its own. A pending claim takes as many as it may fill."""
        taken = Counter(each.job.queue for each in self._current_occupants())
        taken.update(self._slots.withheld_by_queue)
        taken.update(self._slots.blocking_by_queue())
        claims = [each.claim for each in self._requests if each.claim is not None]
        return {
            queue: slots - taken[queue] - sum(claim.limit for claim in claims if queue in claim.queues)
            for queue, slots in self._slots.queue_slots.items()
        }

    def _current_occupants(self) -> list[Attempt]:
        """A job has its queue's slot until its outcome is taken, because one that missed its start time may get another."""
        if self._slots.in_flight.issuperset(self._occupants):
            return self._occupants
        unrecorded = set(self._slots.unrecorded()).difference(self._slots.delayed())
        return [each for each in self._occupants if each in unrecorded]

    def _spare(self) -> int:
        """Return how many more jobs the store may list as this worker's.

        The store has either the ended jobs of a pending request or those that it claims. Buffered outcomes do not count,
        because they are sent with the next claim.
        """
        if (prefetch := self._slots.prefetch) is None:
            return MAX_INT32
        held = self._slots.held() + len(self._uncommitted())
        for each in self._requests:
            held += max(sum(attempt.waiting_since > 0 for attempt, _ in each.outcomes), each.claim.limit if each.claim else 0)
        return self._slots.capacity + prefetch - held
