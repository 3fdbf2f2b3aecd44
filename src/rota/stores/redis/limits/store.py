"""Limit partitions and size overrides in Redis."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import msgpack
from msgspec.structs import astuple

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import Adopted, LimitRow, LimitState
from rota.model.limits import KeySize
from rota.rules.limits.key_text import spellings
from rota.rules.limits.sizes import Size, read_size
from rota.stores.base.gates import KEY_SIZES
from rota.stores.redis import records
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.transfer import store as transfer
from rota.stores.shared import transfer_lock

_PartitionRow = tuple[str, int | None, int | None, Micros | None, Micros | None, Micros | None, float | None, int | None]
"""[partition, running, held, started at, keep until, closed until, used, wanted]. A partition is a name, NUL and a key."""
_partitions = msgpack.Decoder(list[_PartitionRow]).decode
_texts = msgpack.Decoder(list[str | bool]).decode
_changed = msgpack.Decoder(int | None).decode


def backfill_permits(client: Client, jobs: Sequence[Adopted], now: Micros | None) -> None:
    """`Store.adopt`."""
    for batch in batched([(records.compact_id(job.id), job.claim, job.places) for job in jobs if job.places]):
        client.run("backfill_permits", batch, now=now)


def set_limit(client: Client, name: str, size: Size | None, now: Micros | None) -> None:
    """`Store.set_limit`."""
    client.run("set_limit", name, None if size is None else f"{size}", now=now)


def overrides(client: Client) -> dict[str, Size]:
    """`Store.overrides`."""
    found = client.send(b"HGETALL", client.key("limits"))
    assert isinstance(found, list)
    if not found:
        return {}
    return {name: read_size(text) for name, text in pairs_to_dict([each.decode() for each in found]).items()}


def set_key_sizes(client: Client, sizes: Sequence[KeySize], now: Micros | None) -> None:
    """`ExtendedStore.set_key_sizes`."""
    for batch in batched(sizes):
        partitions = [(each.name, key) for each in batch for key in spellings(each.key)]
        client.run("set_key_sizes", batch, partitions, KEY_SIZES.layout, now=now)


def find_key_sizes(client: Client, partitions: Sequence[tuple[str, str]]) -> dict[tuple[str, str], Size]:
    """`ExtendedStore.find_key_sizes`."""
    texts = (text for batch in batched(partitions) for text in _texts(client.run("find_key_sizes", batch)))
    return {each: read_size(text) for each, text in zip(partitions, texts, strict=True) if isinstance(text, str)}


def list_key_sizes(client: Client, limit: int, after: tuple[str, str]) -> list[KeySize]:
    """`ExtendedStore.list_key_sizes`."""
    start = f"({after[0]}\0{after[1]}\1".encode()
    found = client.send(b"ZRANGEBYLEX", client.key("key_sizes"), start, b"+", b"LIMIT", b"0", b"%d" % limit)
    assert isinstance(found, list)
    return [KeySize(*member.decode().split("\0")) for member in found]


def partitions(client: Client) -> list[LimitRow]:
    """`Store.rooms`. Reads in pages: each row is consistent, but the list is not a snapshot."""
    rows: list[LimitRow] = []
    for partition, running, held, started_at, _, closed_until, used, wanted in _scan(client, None):
        name, _, key = partition.partition("\0")
        rows.append(LimitRow(name, key, running or 0, held or 0, started_at, closed_until, used, wanted))
    return rows


def partition_names(client: Client) -> list[str]:
    """Return every partition as its limit's name, NUL and its key."""
    return [partition for partition, *_ in _scan(client, None)]


def prune_partitions(client: Client, now: Micros | None) -> None:
    """Delete expired, unused partitions. Those with no timestamps to keep were deleted when their last job left."""
    while msgpack.decode(client.run("prune_partitions", MAX_PER_SCRIPT, now=now), type=int) == MAX_PER_SCRIPT:
        pass


def _scan(client: Client, after: str | None) -> Iterator[_PartitionRow]:
    """Yield the partitions after `after`, ordered by name and key, one page at a time."""
    while True:
        page = _partitions(client.run("partitions", after, MAX_PER_SCRIPT))
        yield from page
        if len(page) < MAX_PER_SCRIPT:
            return
        after = page[-1][0]


def pairs_to_dict(flat: Sequence[str]) -> dict[str, str]:
    """Convert a flat list of fields and values, as HGETALL returns it, to a dict."""
    return dict(zip(flat[::2], flat[1::2], strict=True))


def dump_partitions(client: Client, after: LimitState | None, limit: int) -> list[LimitState]:
    """`Store.dump_rooms`."""
    rows: list[LimitState] = []
    start = None if after is None else f"{after.name}\0{after.key}"
    for partition, _, _, started_at, keep_until, closed_until, used, _ in _scan(client, start):
        if len(rows) == limit:
            break
        if started_at is not None or closed_until is not None:
            name, _, key = partition.partition("\0")
            rows.append(LimitState(name, key, started_at, keep_until, closed_until, used))
    return rows


def load_partitions(client: Client, lock_id: str, partitions: Sequence[LimitState]) -> int:
    """`Store.load_rooms`."""
    transfer_lock.check_held(transfer.current_lock(client), lock_id)
    changed = _changed(client.run("load_partitions", lock_id, [astuple(partition) for partition in partitions]))
    if changed is None:
        raise StoreError(
            "this store is not sealed for importing limit state: another `rota move` may have completed the transfer"
        )
    return changed
