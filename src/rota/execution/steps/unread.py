"""Checks the signals and messages that a rehearsed job has not read yet against the types that its task asks for."""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence

from rota.codec.typed import value_decoder
from rota.errors import ArgumentsError
from rota.model import Link, State
from rota.model.rehearsal import Finding, Verdict
from rota.rules.options import MAX_INT32
from rota.rules.steps.names import INBOX, SIGNAL, split_name, tag_of
from rota.stores.base import WorkflowStore

_PAGE = 200


def sent_to(store: WorkflowStore, job: str) -> list[Link]:
    """Return a job's signals, its unread messages, and the messages that its waits have taken."""
    # The test of `n` leaves out link 0, which is a wait's beginning. The test of `outcome` leaves out timeouts.
    return [link for link in _links(store, job) if _is_sent(link) and link.n and link.outcome is State.SUCCEEDED]


def _links(store: WorkflowStore, job: str) -> Iterator[Link]:
    """Yield a job's links. Of the links that share a name, only those of signals and messages are sure to be complete."""
    after = None
    while page := store.links(job, _PAGE, None, after):
        yield from page
        if len(page) < _PAGE:
            return
        last = page[-1]
        number = last.n if _is_sent(last) else MAX_INT32  # skip the rest of a stream or a gather
        after = last.name, number


def _is_sent(link: Link) -> bool:
    """Return whether the link is stored under a name to which signals or messages go: that of a wait or of an inbox."""
    tag = tag_of(link.name)
    return tag in (SIGNAL, INBOX)


class Unread:
    """Collects the type that a rehearsed task last asked of each signal and message, with the stored name of that wait."""

    def __init__(self) -> None:
        self.signals: dict[str, tuple[object, str]] = {}
        """The type and the wait, by step name."""
        self.messages: dict[str, tuple[object, str]] = {}
        """The type and the wait, by message name."""

    def check(self, sent: Sequence[Link], saved: Container[str]) -> Finding | None:
        """Return a finding if a value in `sent`, the result of `sent_to`, may not fit its type.

        `saved` has the stored names of the journal's entries. The values of saved waits are skipped, because the replay checks
        them.
        """
        waits_with_value = {link.name for link in sent}
        doubt = None
        for link in sent:
            if link.name in saved:
                continue
            name, tag = split_name(link.name)
            if tag == INBOX:
                what = f"the message {name!r}"
                asked = self.messages.get(name)
            else:
                what = f"the signal {name!r}"
                asked = self.signals.get(name)
            if asked is None:
                doubt = doubt or f"it has not read {what} yet, and the rehearsal ends before the task asks for its type"
                continue
            kind, wait = asked
            # Only the value that the wait would get next is sure to fail. A later wait may ask for another type. A message is
            # next if the wait has no value yet, either stored or from an earlier message of this loop. A signal is next if it
            # is stored under the wait's name.
            is_next = (wait not in waits_with_value) if tag == INBOX else (wait == link.name)
            waits_with_value.add(wait)
            try:
                value_decoder(kind, what)(link.result or "null")
            except ArgumentsError as error:
                if is_next:
                    return Finding(Verdict.FAILS, str(error))
                doubt = doubt or f"it has unread input that does not fit the type which the task asked for last: {error}"
        return None if doubt is None else Finding(Verdict.UNJUDGED, doubt)
