"""Builds the claim requests that only a worker with limits or turns sends: handovers, and claims of plain jobs."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from rota.model import Claimed, ClaimRequest, Handover, PlainOnly
from rota.stores.base.channel import ChannelFeatures
from rota.tasks.limits.registry import LimitRegistry
from rota.worker.dispatch.fetcher import Fetcher, PendingRequest
from rota.worker.dispatch.poller import Poller
from rota.worker.registration import Registration
from rota.worker.shutdown import Shutdown
from rota.worker.slots import Slots


class LimitRequests:
    """Used only by the dispatcher thread. `pending` is the dispatcher's live collection of pending requests."""

    def __init__(
        self,
        limits: LimitRegistry,
        slots: Slots,
        registration: Registration,
        poller: Poller,
        shutdown: Shutdown,
        fetcher: Fetcher,
        pending: Collection[PendingRequest],
    ) -> None:
        self._limits = limits
        self._slots = slots
        self._registration = registration
        self._poller = poller
        self._shutdown = shutdown
        self._fetcher = fetcher
        self._pending = pending
        self.features = ChannelFeatures()
        """Those of the current channel."""

    def handover(self, worker: str, terms: Handover, ended: int) -> ClaimRequest | None:
        """Return the claim that takes over the permits of `ended` jobs, if the worker can start more."""
        poller = self._poller
        size = min(ended, max(self.spare_slots(ended), self._unasked_kept_slots()))
        if size <= 0 or self._shutdown.begun or worker != self._registration.id:
            return None
        if poller.turns.rotation is not None or self._fetcher.claims_suspended():  # a handover goes by due time
            return None
        queues = poller.served_queues()
        leaves_newer = any(task in self._limits.task_names for tasks in poller.foreign.by_queue.values() for task in tasks)
        if poller.queues.paused_tasks or poller.blocked_tasks or leaves_newer:  # a handover cannot skip those tasks
            return None
        request = self._fetcher.narrow(ClaimRequest(worker, queues, size, handover=terms, skip_paused=True))
        return request if request is not None and request.queues else None

    def when_idle(self) -> ClaimRequest | None:
        """Return a claim of plain jobs, if this worker is idle and can make one."""
        request = self._poller.request_on_notify(self._fetcher.claim_size())
        if request is None or self._shutdown.begun:
            return None
        return self._fetcher.narrow(self.plain_only(request, when_idle=True))

    def plain_only(self, request: ClaimRequest, *, when_idle: bool = False) -> ClaimRequest | None:
        """Return the request as a claim of plain jobs, or `None` if only `Store.admit` can serve it."""
        rotation, limits = request.rotation, self._limits
        if not self.features.claims_plain or request.skip_tasks or (rotation is not None and rotation.weights):
            return None
        terms = PlainOnly(
            limits.handover.names, limits.task_names, rotation is not None, self.deliverable() if when_idle else {}
        )
        return replace(request, slots=request.limit, rotation=None, plain_only=terms)

    def deliverable(self) -> Mapping[str, tuple[str, int]]:
        """Return the tasks with a limit whose jobs the store may deliver. Such a job must not wait for a slot."""
        return self._limits.deliverable if self.features.delivers and self._slots.free else {}

    def spare_slots(self, ended: int) -> int:
        """Like `Fetcher.free_slots`, but none while quiet or in shutdown. Includes the slots that `ended` jobs give up."""
        slots = self._slots
        if self._shutdown.begun or self._registration.quiet:
            return 0
        return max(0, min(slots.capacity - slots.load, slots.free + ended) - self._fetcher.requested())

    def awaits_plain_claim(self) -> bool:
        """Return whether a claim of plain jobs is pending."""
        return any(each.claim is not None and each.claim.plain_only is not None for each in self._pending)

    def handing_over(self) -> list[Claimed]:
        """Return the ended jobs whose permits a pending request hands over."""
        handovers = [each for each in self._pending if each.claim is not None and each.claim.handover is not None]
        return [attempt.job for each in handovers for attempt, _ in each.outcomes if attempt.permits]

    def can_hand_over(self) -> bool:
        """Return whether jobs wait behind a kept slot for which no handover has been sent."""
        return self._slots.waiting > 0 and self._unasked_kept_slots() > 0

    def _unasked_kept_slots(self) -> int:
        """Return the number of kept slots that no pending handover will fill."""
        kept = self._slots.kept
        return kept - len(self.handing_over()) if kept else 0
