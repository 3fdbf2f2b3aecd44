"""Claiming for apps that declare rate limits or concurrency limits, and for workers that take turns."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from functools import partial
from operator import attrgetter

from msgspec.structs import replace

from rota._utils.clock import monotonic
from rota.execution.attempt import MISSED, MISSED_REASON, Attempt
from rota.model import AdmissionResult, Claimed, ClaimRequest, FinishResult, Permits, Released
from rota.rules.limits.admission import RETRY_HORIZON
from rota.rules.limits.partitions import Partition
from rota.stores.base import Feature, Store, WorkerChannel, supports
from rota.stores.fallback import extended, implements
from rota.tasks.app_protocol import App
from rota.tasks.limits.registry import LimitRegistry, WithMargins
from rota.worker.dispatch.claims import Send
from rota.worker.dispatch.completer import Completer
from rota.worker.dispatch.fetcher import Fetcher, PendingRequest
from rota.worker.dispatch.limits.pacer import Pacer
from rota.worker.dispatch.limits.permit_keeper import outlives_stop
from rota.worker.dispatch.poller import Poller
from rota.worker.slots import Slots

_MISSED = Released(MISSED_REASON, keeps_position=True)
_OTHER_KEY = Released("its limit's key has changed since it was held", keeps_position=True)
_task_name = attrgetter("task")


class LimitClaims:
    """Sends outcomes with a handover of their permits, and fills the remaining slots through `Store.admit`.

    While it finds only plain jobs, which no limit or turn affects, it claims in the round trip of the outcomes instead.
    It implements `Claims`. `accept` is called before admitted jobs start, and raises if they must not.
    """

    def __init__(
        self,
        app: App,
        limits: LimitRegistry,
        store: Store,
        slots: Slots,
        fetcher: Fetcher,
        poller: Poller,
        completer: Completer,
        *,
        send: Send,
        accept: Callable[[], None],
    ) -> None:
        self._app = app
        self._limits = limits
        self._store = store
        self._slots = slots
        self._fetcher = fetcher
        self._poller = poller
        self._completer = completer
        self._send = send
        self._accept = accept
        self._pacer = Pacer(slots, limits)
        self._reserves = app.clock is None and supports(store, Feature.RESERVED_STARTS)  # a test clock stands still
        self._enforced = WithMargins(limits) if self._reserves else limits
        self.hands_over = False
        """As in `ChannelFeatures`, for the current channel."""
        self._admit_postponed = False
        self._contended = True
        """Whether held jobs probably wait for the permits that this worker frees."""

    def exchange(self, channel: WorkerChannel, worker: str) -> None:
        """Send the buffered outcomes, and claim."""
        limited = [attempt for attempt, _ in self._completer.buffered(worker) if attempt.permits or attempt.reservation]
        if limited:
            self._keep_claimed(worker)
            self._retry_missed(worker)
            limited = [attempt for attempt, _ in self._completer.buffered(worker)]
        self._pacer.observe(limited)
        outcomes = self._completer.buffered(worker)
        freeing = [attempt for attempt in limited if attempt.permits]
        handover = self._handover_request(worker, freeing) if freeing else None
        if (plain := self._plain_request(worker, bool(outcomes), bool(freeing), handover is not None)) is not None:
            self._send(channel, worker, outcomes, plain)
            return
        if outcomes:
            self._send(channel, worker, outcomes, handover)
            scarce = handover is not None or (freeing and not self._fetcher.limit_prefetch.may_prefetch(self._limits))
            # The reply comes first, unless a steady stream of outcomes would keep other slots empty.
            if scarce and not self._admit_postponed:
                self._admit_postponed = self._poller.should_claim
                return
        self._admit_postponed = False
        if self._fetcher.awaits_plain_claim():
            return  # the jobs of a pending claim must start first
        if self._fetcher.claims_plain and self._fetcher.expects_plain and self._poller.should_claim and not freeing:
            return  # no slot was free above; if one is now, the next exchange claims plain jobs for it
        if (request := self._fetcher.claim_request(worker, finishing=bool(outcomes))) is not None:
            self._admit(request)

    def handle_reply(self, sent: PendingRequest, result: FinishResult) -> None:
        """Start the jobs of a handover. If a freed permit was not passed on, a claim is due."""
        claimed = result.claimed
        if result.places or not set(map(_task_name, claimed)).isdisjoint(self._limits.task_names):
            stale = [job for job in claimed if not self._has_permits(job, result.places.get(job.id, ()))]
            for job in stale:
                self._completer.add((Attempt.unknown(job, sent.worker, result.places.get(job.id, ())), _OTHER_KEY))
            claimed = [job for job in claimed if job not in stale]
        self._begin(claimed, sent.worker, result.places)
        if sent.claim is not None and sent.claim.plain_only is not None:
            return
        if len(result.claimed) < sum(bool(completion.places or completion.charges) for completion in sent.completions):
            self._contended = bool(result.claimed)
            self._poller.claim_again()

    def observe_plain_claim(self, sent: PendingRequest, request: ClaimRequest, result: FinishResult) -> None:
        """Decide from the result of a claim of plain jobs whether to claim again, and how."""
        fetcher, poller, claimed = self._fetcher, self._poller, result.claimed
        if result.needs_admit:
            fetcher.expects_plain = False
            self._contended |= any(completion.places for completion in sent.completions)
            poller.claim_again()
            return
        fetcher.awaits_limit = result.next_in is not None
        if sent.completions and poller.asleep and not (claimed or poller.should_claim or fetcher.awaits_limit):
            return  # the worker was idle, and stays so
        fetcher.expects_plain |= bool(claimed)
        more = request.may_be_cut(job.args for job in claimed)
        fetcher.observe_admission(request, AdmissionResult(claimed, {}, 0, False, more, result.next_in))
        if sent.notifications < poller.notifications:
            poller.claim_again()

    def release_timed_out(self) -> None:
        """Free the permits of timed-out jobs that stay running only to keep their order, if the store can."""
        if not implements(self._store, "release_permits"):
            return
        for attempt, delay in self._slots.delays.copy().items():
            if delay.outcomes and not delay.has_released_permits:
                extended(self._store).release_permits(attempt.worker, attempt.job.id, attempt.job.claim, self._app.now())
                delay.has_released_permits = True
                self._poller.notify()

    def _plain_request(self, worker: str, finishing: bool, frees: bool, can_hand_over: bool) -> ClaimRequest | None:
        """Return the claim of plain jobs to send with the outcomes, if any. `frees` is whether those free permits."""
        fetcher = self._fetcher
        if not fetcher.claims_plain or (can_hand_over and self._contended):
            return None
        if frees and not self._poller.should_claim and (request := fetcher.idle_request()) is not None:
            return request if request.worker == worker else None  # it shows whether a job waits for the permits
        if can_hand_over or not fetcher.expects_plain or (request := fetcher.claim_request(worker, finishing)) is None:
            return None
        plain = fetcher.plain_only(request)
        fetcher.expects_plain = plain is not None
        return plain

    def _handover_request(self, worker: str, freeing: Collection[Attempt]) -> ClaimRequest | None:
        """Return the request that passes on the permits of these ended attempts, if the store can and slots are free."""
        terms = self._limits.handover
        if not self.hands_over or not any(each.permits[0][0] in terms.limits for each in freeing):
            return None
        return self._fetcher.handover_request(worker, terms, len(freeing))

    def _has_permits(self, job: Claimed, permits: Permits) -> bool:
        """Return whether these are the job's permits. Code with another key function may have held it."""
        needed = self._limits.instances(job.id, job.task, job.args)
        self._limits.key_errors.pop(job.id, None)
        return permits == tuple((partition.limit, partition.key) for partition in needed)

    def _admit(self, request: ClaimRequest) -> None:
        fetcher = self._fetcher
        # The slots of jobs that have just ended are kept for the successors to their permits.
        kept = self._slots.ended if self._limits.handover.limits else 0
        request = fetcher.limit_prefetch.restrict(request, self._limits, max(0, fetcher.free_slots() - kept))
        if self._reserves and self._limits.has_rates:
            request = replace(request, starts=fetcher.max_starts(request))
        sent = monotonic()
        admission = self._store.admit(request, self._enforced, self._app.now())
        self._accept()
        if admission.claimed:
            fetcher.observe_round_trip(sent)
        claimed = self._slots.screen(admission.claimed, request.worker, admission.places)
        if (reserved := admission.starts) is not None:
            paced = [job for job in claimed if job.id in reserved.starts]
            attempts = fetcher.attempts(paced, request.worker, admission.places)
            attempts, released = fetcher.quarantine.screen(attempts, partial(self._pacer.schedule, reserved=reserved))
            self._pacer.add(attempts, reserved, sent)
            for each in released:
                self._completer.add(each)
            claimed = [job for job in claimed if job.id not in reserved.starts]
        self._begin(claimed, request.worker, admission.places)
        fetcher.limit_prefetch.observe_admission(admission, self._slots.load + fetcher.unrecorded())
        self._poller.postpone_poll()  # not after a plain claim, which may be a delivered job that saw no held ones
        fetcher.observe_admission(request, admission)
        self._contended |= admission.held > 0
        fetcher.awaits_limit = admission.next_in is not None
        if admission.claimed and not (admission.held or admission.reserved or admission.next_in == 0):
            limited = set(self._limits.task_names).difference(fetcher.deliverable() if self._poller.asleep else ())
            plain = not any(job.fair is not None or job.task in limited for job in admission.claimed)
            fetcher.expects_plain = plain and fetcher.plain_only(request) is not None

    def _begin(self, claimed: list[Claimed], worker: str, permits: Mapping[str, Permits]) -> None:
        for unknown in self._fetcher.begin(claimed, worker, permits):
            self._completer.add(unknown)

    def _keep_claimed(self, worker: str) -> None:
        """Withhold the releases of jobs whose code is still running after a forced stop, so that they keep their permits."""
        outcomes = self._completer.buffered(worker)
        slots = self._slots
        if kept := [each for each, outcome in outcomes if isinstance(outcome, Released) and outlives_stop(slots, each)]:
            slots.still_claimed += kept
            self._completer.withhold(worker, kept)

    def _retry_missed(self, worker: str) -> None:
        """Reserve new start times for jobs that missed theirs. Those without a time or a free slot are released.

        So is a job whose start is recorded: it would fail if the worker died while it waited.
        """
        outcomes = self._completer.buffered(worker)
        missed = [attempt for attempt, _ in outcomes if attempt.stop == MISSED and not _was_prepared(attempt)]
        if not missed:
            return
        self._completer.substitute(worker, missed, _MISSED)
        for attempt in missed:
            attempt.reset()  # also keeps a release that was already sent from being retried
        missed = [attempt for attempt in missed if not attempt.start_sent]
        missed.sort(key=lambda attempt: (-attempt.job.priority, attempt.job.due, attempt.job.id))
        wanted = {}
        for attempt in missed[: self._fetcher.spare_slots(len(missed)) * self._slots.deferred_per_slot]:
            if (reservation := attempt.reservation) is not None:
                kept = reservation.paid(RETRY_HORIZON)
                attempt.reserve(replace(reservation, kept=kept))
                if partitions := [Partition(name, key) for name, key in reservation.rates if name not in kept]:
                    wanted[attempt.job.id] = partitions
        if not wanted:
            return
        sent = monotonic()
        jobs = [attempt.job for attempt in missed if attempt.job.id in wanted]
        costs = {job.id: own for job in jobs if (own := self._limits.costs(job.id, job.task, job.args))}
        reserve = partial(extended(self._store).reserve_starts, wanted, self._enforced)
        reserved = reserve(costs=costs) if costs else reserve()
        again = [attempt for attempt in missed if attempt.job.id in reserved.starts]
        self._completer.withhold(worker, again)
        self._pacer.add(again, reserved, sent)


def _was_prepared(attempt: Attempt) -> bool:
    """Return whether an attempt got as far as its task function, where it has already asked for another start time."""
    return attempt.reservation is not None and attempt.reservation.ready_at is not None
