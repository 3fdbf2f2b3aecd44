"""The store roles for signals, streams and messages."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import Link
from rota.model.jobs import Envelope
from rota.model.signal_waits import SignalWait
from rota.model.workflows import Appended, Delivery, Message, Posted
from rota.stores.base.dependencies import WorkflowStore
from rota.stores.base.gates import Gate


class SignalStore(WorkflowStore, Protocol):
    """The methods for signals and streams, which eager mode also implements. With them, a store follows these rules.

    - A job that was snoozed with `listens` is queued early when a signal to it is committed, one of its children does not
      succeed, or the last child of a step finishes. If that happens while it runs, it is queued as soon as it is snoozed so. A
      caller's transaction may leave this to `promote`. No other waiting job is affected.
    - A manual retry of a finished job drops its waits that have no signal, with their timeouts, unless the job had caught the
      error and gone on. If that is the wait of a gather, the job does not wait for its children before it runs.
    - A retry that drops a job's steps drops its signals and items too. The last item of a stream stays without its result.
    - A job with `halt` that fails is always kept, and never pruned. It counts as unfinished for the later jobs of its sequence,
      and a manual retry leaves it in its place. It then keeps the outcome of a parent that is behind another job in a sequence,
      or waits for one that is.
    - The first signal, item or job with `halt` shuts out older workers (`ExtendedStore.require`).
    """

    def require(self, gate: Gate) -> None: ...

    def signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        """Store link 1 of this name and wake the job, unless that link exists. Return whether it did. Durable on return.

        Raises `JobNotFound`, or `MoveRefused` if the job has finished.
        """
        ...

    def add_links(self, worker: str, job: str, claim: int, links: Sequence[Link], *, durable: bool) -> bool:
        """Store those of these links without parents that do not exist, atomically, and wake the job's waiters.

        Returns false, and changes nothing, unless the worker holds this claim of the job. Raises `Locked` after a brief wait
        for a transaction that has stored one of them.
        """
        ...

    def last_items(self, job: str) -> list[Link]:
        """Return the last link of each of a job's streams."""
        ...


class MessageOperations(SignalStore, Protocol):
    """Messages, and the signals that a job has not taken yet."""

    def keep_signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        """Like `signal`, but a failed or cancelled job stores the signal for its retry.

        There it replaces a rejected signal, whose mark is deleted, or a timeout whose error was not caught.
        """
        ...

    def signal_waits(self, limit: int) -> list[SignalWait]:
        """Return up to `limit` waits of scheduled jobs for signals that have not come, the longest first.

        A store that examines only some scheduled jobs returns a `Partial`, and examines at least `limit` of them.
        """
        ...

    def early_signal_bytes(self, job: str, name: str) -> int | None:
        """Return the size of the signals that a job has not asked for, or `None` if it has any link of this stored name."""
        ...

    def post(self, message: Message, now: Micros | None = None) -> Posted:
        """Append a message to its inbox, record its id and wake the job like `signal`, atomically. Durable on return.

        A known id is a duplicate even if the job has finished. Otherwise raises `MoveRefused` for such a job, or `JobNotFound`.
        A retry that drops all steps also drops the job's messages. Every retry drops the ids of the messages that it drops.
        """
        ...

    def post_to_key(self, envelope: Envelope, max_size: int, id_for: Micros, now: Micros | None = None) -> Delivery:
        """Insert the envelope's job unless its key is held, and `post` to the holder, atomically. Raises the gate `ENVELOPES`.

        The message is a duplicate while its `id_key` lasts, which is for `id_for`, or if the holder has its id.

        If a job succeeds, or its run ends it and it is not kept, its unread messages of this kind are posted to the key again,
        in order and ahead of later messages. That may take a `promote`.

        The message that started the job is not posted again, nor are the messages of a job that ends in any other way. They
        stay with their job, and lose their ids when the job is deleted. A `promote` logs both cases.
        """
        ...

    def take_message(self, worker: str, job: str, claim: int, known: Sequence[Link], inbox: str, wait: str) -> Appended:
        """Move the oldest message of an inbox, if any, to link 1 of `wait`, unless that exists. Otherwise like `append_links`.

        A store with this method also applies `Snoozed.continuation`, atomically with that outcome, unless the job is being
        cancelled. The job then has no version, progress or earlier attempts. It keeps its inboxes, the ids of its messages, the
        signals for which no wait has begun, and the links to its parents. Its unfinished children go on.
        """
        ...

    def unread_messages(self, job: str, limit: int) -> list[Link]:
        """Return the first `limit` links of a job's inboxes, by name and then oldest first."""
        ...

    def first_links(self, job: str, names: Sequence[str]) -> list[Link]:
        """Return the first link after link 0 of each of these names that has one, in any order, as of one moment.

        A store with this method gives each signal and message a `Link.arrival`, which stays when the link gets another name.
        """
        ...
