"""The operations of `RedisStore` for messages, signals and streams."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice
from operator import attrgetter
from typing import TYPE_CHECKING

from msgspec import json, msgpack

from rota._utils.clock import Micros
from rota._utils.lazy_modules import LazyModule
from rota.model import NEVER, Link, State
from rota.model.jobs import Envelope
from rota.model.queries import Partial
from rota.model.signal_waits import SignalWait
from rota.model.workflows import Appended, Delivery, Message, Posted
from rota.rules.dependencies import KEEPS_SIGNALS, signal_refused
from rota.rules.messages import message_refused
from rota.rules.steps.names import INBOX, STREAM, tag_of
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.dependencies.links import decode_appended, encode_known, link_positions, read_counters, read_links
from rota.stores.redis.feature import RedisFeature
from rota.stores.redis.records import canonical_id, compact_id

if TYPE_CHECKING:
    from rota.rules.explain import waits as explained_waits
else:
    explained_waits = LazyModule("rota.rules.explain.waits")

_MAX_EXAMINED = 10 * MAX_PER_SCRIPT
"""The number of scheduled jobs with a due time that `signal_waits` examines. It examines as many jobs that are due `NEVER`.

A larger `limit` takes the place of this number.
"""
_delivery = msgpack.Decoder(tuple[Posted, str | None]).decode
_first_links = msgpack.Decoder(list[tuple[str, int, State, str | None, Micros | None]]).decode
_posted = msgpack.Decoder(tuple[Posted | None, State | None]).decode
_waits = msgpack.Decoder(list[tuple[str, str, str, str, str, Micros, Micros | None]] | None).decode
_index_page = msgpack.Decoder(tuple[list[str], str | None]).decode
_signalled = msgpack.Decoder(tuple[bool, State | None]).decode


class RedisMessages(RedisFeature):
    def signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        return _signal(self._ready(), job, name, value, now)

    def keep_signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        return _signal(self._ready(), job, name, value, now, keep=True)

    def signal_waits(self, limit: int) -> list[SignalWait]:
        """Return the waits for a signal, oldest first.

        This examines the first scheduled jobs, because the index of listeners lacks the waits that 0.5.0 stored. If there
        are more scheduled jobs, it also examines jobs from that index, and the result is `Partial`.
        """
        client = self._ready()
        if _waits(client.run("signal_waits", [])) is None:  # no job of this store has ever waited for a signal
            return []
        most = max(limit, _MAX_EXAMINED)
        ids, complete = _scheduled_ids(client, most)
        if not complete:
            ids += _listener_ids(client, most)
        waits: list[SignalWait] = []
        for batch in batched(dict.fromkeys(ids)):
            rows = _waits(client.run("signal_waits", batch)) or []
            for id, task, queue, name, text, since, due in rows:
                waits += explained_waits.signal_waits_of(canonical_id(id), task, queue, name, text, since, due)
        waits.sort(key=attrgetter("since", "job", "signal"))
        return waits[:limit] if complete else Partial(waits[:limit])

    def early_signal_bytes(self, job: str, name: str) -> int | None:
        is_early, size = msgpack.decode(self._ready().run("early_signal_bytes", compact_id(job), name), type=tuple[bool, int])
        return size if is_early else None

    def post(self, message: Message, now: Micros | None = None) -> Posted:
        values = (message.inbox, message.value, message.max_size, message.posted)
        posted, state = _posted(self._ready().run("post", compact_id(message.job), *values, now=now))
        if posted is None:
            raise message_refused(message.job, state)
        return posted

    def post_to_key(self, envelope: Envelope, max_size: int, id_for: Micros, now: Micros | None = None) -> Delivery:
        posted, job = _delivery(self._ready().run("post_to_key", json.encode(envelope).decode(), max_size, id_for, now=now))
        return Delivery(posted, job and canonical_id(job))

    def take_message(self, worker: str, job: str, claim: int, known: Sequence[Link], inbox: str, wait: str) -> Appended:
        return decode_appended(
            self._ready().run("take_message", worker, compact_id(job), claim, encode_known(known), inbox, wait)
        )

    def first_links(self, job: str, names: Sequence[str]) -> list[Link]:
        client = self._client
        found = _first_links(client.run("first_links", compact_id(job), names))
        return [
            Link(job, name, n, outcome=outcome, result=result, arrival=arrival) for name, n, outcome, result, arrival in found
        ]

    def unread_messages(self, job: str, limit: int) -> list[Link]:
        client = self._ready()
        [counters] = read_counters(client, [job])
        inboxes = sorted(name for name in counters if tag_of(name) == INBOX)
        positions = link_positions(counters, inboxes, None)
        return list(islice(read_links(client, job, positions, min(limit, MAX_PER_SCRIPT)), limit))

    def last_items(self, job: str) -> list[Link]:
        client = self._ready()
        [counters] = read_counters(client, [job])
        positions = [(name, each["last"]) for name, each in counters.items() if tag_of(name) == STREAM]
        return list(read_links(client, job, positions))


def _listener_ids(client: Client, most: int) -> list[str]:
    """Return about `most` jobs from the index of listeners, in any order."""
    ids: list[str] = []
    cursor = b"0"
    while True:
        reply = client.send(b"HSCAN", client.key("listeners"), cursor, b"COUNT", b"%d" % MAX_PER_SCRIPT)
        assert isinstance(reply, list)
        cursor, entries = reply
        ids += [id.decode() for id in entries[::2]]
        if cursor == b"0" or len(ids) >= most:
            return ids


def _scheduled_ids(client: Client, most: int) -> tuple[list[str], bool]:
    """Return the ids of scheduled jobs, and whether these are all the scheduled jobs.

    A first round reads about `most` jobs, in the order of their due times. A second round reads about as many of the jobs that
    are due `NEVER`, which sort last.
    """
    ids: list[str] = []
    score, last = None, None  # the position after which the next page starts
    complete = True
    for bound in (most, 2 * most):
        if score is not None and float(score) < NEVER:
            # This is the second round, and the first ended among the jobs with a due time. Skip the rest of those jobs.
            score, last = str(NEVER), ""  # no job has this id, so the page starts at the score
            complete = False
        while len(ids) < bound:
            page, score = _index_page(client.run("index_page", "scheduled", score, last, MAX_PER_SCRIPT))
            ids += page
            if len(page) < MAX_PER_SCRIPT:
                return ids, complete
            last = page[-1]
    return ids, False


def _signal(client: Client, job: str, name: str, value: str, now: Micros | None, *, keep: bool = False) -> bool:
    stored, state = _signalled(client.run("signal", compact_id(job), name, value, keep, now=now))
    if state is None:
        raise signal_refused(job, state)
    is_kept = keep and state in KEEPS_SIGNALS
    if state.final and not is_kept:
        raise signal_refused(job, state)
    return stored
