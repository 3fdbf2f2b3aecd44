"""What the next claim of a worker with limits or turns will probably find, and the events that change that."""

from __future__ import annotations

from collections.abc import Container
from enum import Enum, auto

from rota.model import AdmissionResult


class Expected(Enum):
    PLAIN_JOBS = auto()
    """Jobs that no limit or turn affects. The claim goes with the outcomes, and prefetches."""
    HELD_JOB = auto()
    """A held job that its limit now admits, ahead of a backlog of plain jobs. A slot is kept, and `Store.admit` fills it."""
    LIMITED_JOBS = auto()
    """Jobs that only `Store.admit` can claim."""


class Expectation:
    """Each method is an event, and only these change `next`. A wrong expectation costs a round trip, never a result."""

    def __init__(self) -> None:
        self.next = Expected.PLAIN_JOBS

    def limit_opened(self, in_backlog: bool) -> None:
        """A rate or a cooldown admits a job again. An idle worker has a free slot for it, so only a busy one must keep one."""
        if in_backlog:
            self.next = Expected.HELD_JOB

    def plain_claim_refused(self, has_opened: bool) -> None:
        """The store refused a claim of plain jobs. `has_opened` is whether a limit has just gained capacity in a backlog."""
        if self.next is Expected.PLAIN_JOBS:
            self.next = Expected.HELD_JOB if has_opened else Expected.LIMITED_JOBS

    def plain_claim_served(self, found_jobs: bool) -> None:
        """The store served a claim of plain jobs. It would have refused the claim if a held job had come first."""
        if found_jobs or self.next is Expected.HELD_JOB:
            self.next = Expected.PLAIN_JOBS

    def claim_impossible(self) -> None:
        """The worker cannot make the claim that it expects to. It keeps no slot, and goes on with `Store.admit`."""
        self.next = Expected.LIMITED_JOBS

    def admitted(self, admission: AdmissionResult, limited_tasks: Container[str]) -> None:
        """`Store.admit` has returned. `limited_tasks` are the tasks whose jobs a claim of plain jobs cannot return."""
        met_limit = admission.held or admission.reserved
        if admission.next_in == 0:
            self.next = Expected.HELD_JOB  # a partition is due for a recheck
        elif self.next is Expected.HELD_JOB and (admission.next_in or not admission.claimed):
            self.next = Expected.PLAIN_JOBS  # the limit is full again
        elif met_limit or any(job.fair is not None or job.task in limited_tasks for job in admission.claimed):
            self.next = Expected.LIMITED_JOBS
        elif admission.claimed:
            self.next = Expected.PLAIN_JOBS
        else:
            self.next = Expected.LIMITED_JOBS
