"""Records of batches: jobs that one call of their task function runs together.

An item's batch is the first member of its job's context, so it follows the job through retries and transfers. The stores read
its group from that position.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from msgspec import MsgspecError, Struct, json

from rota._utils.clock import Micros

BATCH_NAME = "rota.batch"
BATCH_PREFIX = f'{{"{BATCH_NAME}":['
GROUP_LENGTH = 32


class Batching(Struct, frozen=True):
    """The declaration of a batch. `parameter` names the function's list, and the one argument of each job."""

    function: Callable[..., Any]
    parameter: str
    size: int
    wait: Micros
    by: Callable[..., object] | None


class Group(Struct, frozen=True, array_like=True):
    """The items that may share a call."""

    id: str
    """`GROUP_LENGTH` hexadecimal digits."""
    size: int
    wait: Micros
    """How much later than its own time an item is due. A call may take a new item this much earlier."""


class ItemClaim(Struct, frozen=True):
    """A worker's request for more items, to run with those that it has."""

    worker: str
    task: str
    group: Group
    own: tuple[str, ...]
    """The items that it has claimed for this call already."""
    queue: str
    attempts: int
    """The number of attempts that the items must have used."""
    due: Micros
    """The due time of the call's first item. Retried items that are due over `Group.wait` later may be left out."""
    limit: int
    max_bytes: int
    """No further item is claimed once the claimed items' arguments are about this large."""
    spared: int = 0
    """The `Claimed.spared` that the items must have, so that a split call does not fill up with new items."""


_decode = json.Decoder(Group).decode


def group_id(shared: object) -> str:
    """Return the id of the group whose items have this JSON value in common."""
    from hashlib import blake2b

    return blake2b(json.encode(shared), digest_size=GROUP_LENGTH // 2).hexdigest()


def in_subgroup(context: str, shared: object) -> str:
    """Return an item's context with a group of only those items that also have this JSON value in common."""
    start = len(BATCH_PREFIX) + 1
    end = len(BATCH_PREFIX) + 1 + GROUP_LENGTH
    return context[:start] + group_id([context[start:end], shared]) + context[end:]


def with_group(context: str | None, group: Group) -> str:
    """Add an item's group to an encoded context."""
    member = f'"{BATCH_NAME}":{json.encode(group).decode()}'
    return f"{{{member}}}" if context is None else f"{{{member},{context[1:]}"


def group_in(context: str | None) -> Group | None:
    """Return the group of a batch's item, and `None` for any other job. The context may be cut.

    >>> group_in(with_group('{"tenant":7}', Group("f" * 32, 100, 2_000_000))).size, group_in('{"tenant":7}')
    (100, None)
    """
    if context is None or not context.startswith(BATCH_PREFIX):
        return None
    try:
        return _decode(context[len(BATCH_PREFIX) - 1 : context.find("]") + 1])
    except MsgspecError:
        return None
