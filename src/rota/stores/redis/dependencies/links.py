"""Reads links and saves steps in Redis. `prelude/links.lua` describes the keys."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from hashlib import sha1
from itertools import islice
from operator import attrgetter

from msgspec import json, msgpack

from rota._utils.clock import Micros
from rota.model import NEVER, Count, ExportedJob, KeptOutcome, Link, NewJob, State, Waiting
from rota.model.jobs import Envelope
from rota.model.signal_waits import PartialWaits, SignalWait
from rota.model.workflows import Appended, Delivery, Message, Posted
from rota.rules.dependencies import KEEPS_SIGNALS, signal_refused, uncounted
from rota.rules.explain.waits import signal_waits_of
from rota.rules.messages import message_refused
from rota.rules.steps.names import INBOX, POSTED, STREAM, split_name
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.jobs.insert import SECONDS_PER_JOB, transaction
from rota.stores.redis.records import canonical_id, compact_id, encode_job, known
from rota.stores.shared.chunks import chunked

Counters = dict[str, dict[str, int]]
"""The counters of one job's links, by name and kind."""
ReadLinks = Callable[..., Iterator[Link]]
"""A function like `_read_links`."""

_Link = tuple[str | None, bool, bool, State | None, str | tuple[str] | None, str | None]
_counters = msgpack.Decoder(list[list[str]]).decode
_appended = msgpack.Decoder(Appended).decode
_signalled = msgpack.Decoder(tuple[bool, State | None]).decode
_posted = msgpack.Decoder(tuple[Posted | None, State | None]).decode
_delivery = msgpack.Decoder(tuple[Posted, str | None]).decode
_first_links = msgpack.Decoder(list[tuple[str, int, State, str | None, Micros | None]]).decode
_KEPT_PER_SCRIPT = 100
"""Each may have a large result."""

_kept = msgpack.Decoder(list[tuple[str, tuple[str, State, str | None, str | None]]]).decode
_unsettled = msgpack.Decoder(tuple[bool, list[tuple[str, str, str, Micros, int]]]).decode
_waits = msgpack.Decoder(list[tuple[str, str, str, str, str, Micros, Micros | None]] | None).decode
_index_page = msgpack.Decoder(tuple[list[str], str | None]).decode
_MAX_EXAMINED = 10 * MAX_PER_SCRIPT
"""The scheduled jobs with a due time, and again those without, among which waits are looked for unless the limit is higher."""


def links(
    client: Client, job: str, limit: int, name: str | None, after: tuple[str, int] | None, read: ReadLinks | None = None
) -> list[Link]:
    read = read or _read_links
    if (
        limit == 1
        and after is not None
        and after[0] == name
        and after[1] >= 0
        and split_name(after[0])[1] not in (STREAM, INBOX)
    ):
        # The read of a chain or a signal, in one round trip. Only streams and inboxes have gaps.
        return list(read(client, job, [(after[0], after[1] + 1)]))
    [counters] = _read_counters(client, [job])
    places = _places(counters, sorted(counters if name is None else counters.keys() & {name}), after)
    return list(islice(read(client, job, places, min(limit + 1, MAX_PER_SCRIPT)), limit))


def steps(client: Client, job: str, read: ReadLinks | None = None) -> list[Link]:
    [counters] = _read_counters(client, [job])
    return list((read or _read_links)(client, job, [(name, 0) for name in _step_names(counters)]))


def followers(client: Client, parent: str, limit: int, after: str | None) -> list[str]:
    key = client.key(f"followers:{compact_id(parent)}")
    found: list[str] = []
    while len(found) < limit:
        last = found[-1] if found else after
        start = b"-" if last is None else b"(%b\xff" % compact_id(last).encode()  # no link's field has this byte
        members = client.send(b"ZRANGEBYLEX", key, start, b"+", b"LIMIT", b"0", b"%d" % (limit - len(found)))
        assert isinstance(members, list)
        if not members:
            break
        found += dict.fromkeys(canonical_id(member[:32].decode()) for member in members)
    return found


def waiting(client: Client, ids: Sequence[str], name: str | None) -> dict[str, Waiting]:
    found = {}
    for id, counters in zip(ids, _read_counters(client, ids), strict=True):
        chosen = [counts for each, counts in counters.items() if name in (None, each)]
        total, succeeded, failed = (sum(each.get(kind, 0) for each in chosen) for kind in ("total", "succeeded", "failed"))
        if total:
            found[id] = Waiting(total, succeeded, failed, total - succeeded - failed)
    return found


def save_step(
    client: Client,
    worker: str,
    job: str,
    claim: int,
    known: Sequence[Link],
    name: str,
    result: str | None,
    children: Sequence[NewJob],
    now: Micros | None,
) -> Appended:
    step = (worker, compact_id(job), claim, name, result)
    chunks = list(chunked(children, MAX_PER_SCRIPT)) or [[]]
    if len(chunks) == 1:
        return _appended(client.run("save_step", *step, list(map(encode_job, children)), 0, _encode_known(known), now=now))

    def calls() -> Iterator[bytes]:
        offset = 0
        for chunk in chunks:
            jobs, checked = list(map(encode_job, chunk)), _encode_known(() if offset else known)
            yield client.encode_call("save_step", *step, jobs, offset, checked, compact_id(children[0].id), now=now)
            offset += len(chunk)

    return _appended(transaction(client, "save_step", calls, SECONDS_PER_JOB * len(children))[0])


def _encode_known(known: Sequence[Link]) -> list[tuple[object, ...]]:
    """Return [name, n, outcome, SHA-1 of the result] for each link."""
    return [
        (link.name, link.n, link.outcome, link.result and sha1(link.result.encode(), usedforsecurity=False).hexdigest())
        for link in known
    ]


def signal(client: Client, job: str, name: str, value: str, now: Micros | None, *, keep: bool = False) -> bool:
    stored, state = _signalled(client.run("signal", compact_id(job), name, value, keep, now=now))
    if state is None or (state.final and not (keep and state in KEEPS_SIGNALS)):
        raise signal_refused(job, state)
    return stored


def early_signal_bytes(client: Client, job: str, name: str) -> int | None:
    is_early, size = msgpack.decode(client.run("early_signal_bytes", compact_id(job), name), type=tuple[bool, int])
    return size if is_early else None


def post(client: Client, message: Message, now: Micros | None) -> Posted:
    values = (message.inbox, message.value, message.max_size, message.posted)
    posted, state = _posted(client.run("post", compact_id(message.job), *values, now=now))
    if posted is None:
        raise message_refused(message.job, state)
    return posted


def post_to_key(client: Client, envelope: Envelope, max_size: int, id_for: Micros, now: Micros | None) -> Delivery:
    posted, job = _delivery(client.run("post_to_key", json.encode(envelope).decode(), max_size, id_for, now=now))
    return Delivery(posted, job and canonical_id(job))


def take_message(client: Client, worker: str, job: str, claim: int, known: Sequence[Link], inbox: str, wait: str) -> Appended:
    return _appended(client.run("take_message", worker, compact_id(job), claim, _encode_known(known), inbox, wait))


def unread_messages(client: Client, job: str, limit: int) -> list[Link]:
    [counters] = _read_counters(client, [job])
    places = _places(counters, sorted(name for name in counters if split_name(name)[1] == INBOX), None)
    return list(islice(_read_links(client, job, places, min(limit, MAX_PER_SCRIPT)), limit))


def first_links(client: Client, job: str, names: Sequence[str]) -> list[Link]:
    found = _first_links(client.run("first_links", compact_id(job), names))
    return [Link(job, name, n, outcome=outcome, result=result, arrival=arrival) for name, n, outcome, result, arrival in found]


def add_links(client: Client, worker: str, job: str, claim: int, known: Sequence[Link], new: Sequence[Link]) -> Appended:
    entries = [(link.name, link.n, link.outcome, link.result) for link in new]
    return _appended(client.run("add_links", worker, compact_id(job), claim, entries, _encode_known(known)))


def last_items(client: Client, job: str) -> list[Link]:
    [counters] = _read_counters(client, [job])
    return list(
        _read_links(client, job, [(name, each["last"]) for name, each in counters.items() if split_name(name)[1] == STREAM])
    )


def first_in_sequence(client: Client, sequence: str) -> list[str]:
    """Return the id of a sequence's first job, if it has one."""
    members = client.send(b"ZRANGE", client.key(f"sequence:{sequence}"), b"0", b"0")
    assert isinstance(members, list)
    return [canonical_id(member.decode()) for member in members]


def exported_links(client: Client, job: str) -> tuple[Link, ...]:
    """Return all links of a job in the order of `ExportedJob.links`."""
    [counters] = _read_counters(client, [job])
    if any(split_name(name)[1] == POSTED for name in counters):
        fields = client.send(b"HKEYS", client.key(f"links:{compact_id(job)}"))
        assert isinstance(fields, list)
        names = (field.decode().rpartition("\0")[0] for field in fields)
        counters |= {name: {"last": 1} for name in names if split_name(name)[1] == POSTED}
    others = sorted(name for name, each in counters.items() if "order" not in each)
    return tuple(_read_links(client, job, _places(counters, [*others, *_step_names(counters)], None)))


def ticket(client: Client, job: str, sequence: str) -> int | None:
    """Return an unfinished or halted job's place in its sequence."""
    score = client.send(b"ZSCORE", client.key(f"sequence:{sequence}"), compact_id(job).encode())
    return int(float(score)) if isinstance(score, bytes | float) else None


def encode_links(exported: ExportedJob) -> list[tuple[object, ...]]:
    """Return [name, n, link, uncounted] for each link of an imported job."""
    ended = {(link.name, link.n) for link in uncounted(exported)}
    return [
        (
            link.name,
            link.n,
            (link.parent and compact_id(link.parent), link.strict, link.output, link.outcome, link.result, _last_field(link)),
            (link.name, link.n) in ended,
        )
        for link in exported.links
    ]


def replace_children(
    client: Client, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None
) -> bool:
    numbers = {child.id: n for n, child in children.items()}
    for chunk in list(chunked(list(children.values()), MAX_PER_SCRIPT)) or [[]]:
        new = [(numbers[child.id], encode_job(child)) for child in chunk]
        if not msgpack.decode(client.run("replace_children", worker, compact_id(job), claim, name, new, now=now)):
            return False
    return True


def unsettled_counts(client: Client, now: Micros | None) -> list[Count]:
    work: defaultdict[tuple[str, str, str], list[tuple[int, Micros]]] = defaultdict(list)
    more, offset = True, 0
    while more:
        more, rows = _unsettled(client.run("count_unsettled", offset, MAX_PER_SCRIPT, now=now))
        offset += MAX_PER_SCRIPT
        for id, queue, task, since, links in rows:
            work[id, queue, task].append((links, since))
    groups: defaultdict[tuple[str, str], list[Micros]] = defaultdict(list)
    for (_, queue, task), items in work.items():
        if len(items) >= min(links for links, _ in items):
            groups[queue, task].append(max(since for _, since in items))
    return [Count(queue, task, State.SCHEDULED, len(times), min(times)) for (queue, task), times in groups.items()]


def kept_outcomes(client: Client, parents: Sequence[str]) -> tuple[KeptOutcome, ...]:
    """Return the kept outcomes of those of these jobs that have one, in order."""
    return tuple(
        KeptOutcome(canonical_id(id), *outcome)
        for batch in batched(map(compact_id, parents), _KEPT_PER_SCRIPT)
        for id, outcome in _kept(client.run("kept_outcomes", batch))
    )


def _read_counters(client: Client, ids: Sequence[str]) -> Iterator[Counters]:
    for batch in batched(ids):
        for flat in _counters(client.run("link_counts", [compact_id(id) for id in batch])):
            counters: Counters = defaultdict(dict)
            for field, value in zip(flat[::2], flat[1::2], strict=True):
                name, _, kind = field.rpartition("\0")
                counters[name][kind] = int(value)
            yield counters


def _step_names(counters: Counters) -> list[str]:
    return sorted((name for name, each in counters.items() if "order" in each), key=lambda name: counters[name]["order"])


def _places(counters: Counters, names: Iterable[str], after: tuple[str, int] | None) -> Iterator[tuple[str, int]]:
    """Yield the name and number of each link that may exist. Link 0 and deleted items can be missing."""
    for name in names:
        if after is None or name >= after[0]:
            first = after[1] + 1 if after is not None and name == after[0] else 0
            yield from ((name, n) for n in range(max(first, counters[name].get("first", 0)), counters[name].get("last", 0) + 1))


def reason_and_arrival(parent: str | None, last: str | None) -> tuple[str | None, Micros | None]:
    """Read the last field of a stored link; see `Links.arrival` in `prelude/links.lua`."""
    return (None, int(last)) if parent is None and last is not None and last.isdecimal() else (last, None)


def _last_field(link: Link) -> str | None:
    return link.reason if link.arrival is None else str(link.arrival)


def _read_links(client: Client, job: str, places: Iterable[tuple[str, int]], step: int = MAX_PER_SCRIPT) -> Iterator[Link]:
    key = client.key(f"links:{compact_id(job)}")
    for batch in batched(places, step):
        found = client.send(b"HMGET", key, *(f"{name}\0{n}".encode() for name, n in batch))
        assert isinstance(found, list)
        for (name, n), packed in zip(batch, found, strict=True):
            if packed is not None:
                parent, strict, output, outcome, result, last = known(msgpack.decode(packed), _Link)
                reason, arrival = reason_and_arrival(parent, last)
                if isinstance(result, tuple):
                    shared = client.send(b"HGET", client.key(f"kept:{parent}"), result[0].encode())
                    result, reason = (shared.decode(), None) if isinstance(shared, bytes) else (None, "its result was deleted")
                yield Link(job, name, n, parent and canonical_id(parent), strict, output, outcome, result, reason, arrival)


def signal_waits(client: Client, limit: int) -> list[SignalWait]:
    """`ExtendedStore.signal_waits`. No index has the jobs that listen, so this examines scheduled jobs, up to a bound."""
    if _waits(client.run("signal_waits", [])) is None:
        return []
    ids, complete = _scheduled_ids(client, max(limit, _MAX_EXAMINED))
    waits = [
        wait
        for batch in batched(dict.fromkeys(ids))
        for id, task, queue, name, text, since, due in _waits(client.run("signal_waits", batch)) or ()
        for wait in signal_waits_of(canonical_id(id), task, queue, name, text, since, due)
    ]
    waits.sort(key=attrgetter("since", "job", "signal"))
    return waits[:limit] if complete else PartialWaits(waits[:limit])


def _scheduled_ids(client: Client, most: int) -> tuple[list[str], bool]:
    """Return about `most` jobs that are due first, as many more of those without a due time, and whether that is all."""
    ids: list[str] = []
    score, last, complete = None, None, True
    for bound in (most, 2 * most):
        if score is not None and float(score) < NEVER:
            score, last, complete = str(NEVER), "", False  # no job has this id, so the page starts at the score
        while len(ids) < bound:
            page, score = _index_page(client.run("index_page", "scheduled", score, last, MAX_PER_SCRIPT))
            ids += page
            if len(page) < MAX_PER_SCRIPT:
                return ids, complete
            last = page[-1]
    return ids, False
