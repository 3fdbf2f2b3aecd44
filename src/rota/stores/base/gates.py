"""Version gates: features whose first use shuts out the workers that would ignore them."""

from __future__ import annotations

from typing import Protocol

from msgspec import Struct


class Gate(Struct, frozen=True):
    """The first store versions whose workers honour a feature."""

    schema: int
    """The number of a SQL migration."""
    layout: int
    """A version of the Redis layout."""


EXPIRY = Gate(schema=14, layout=2)
WORKFLOWS = Gate(schema=16, layout=3)
AT_MOST_ONCE = Gate(schema=17, layout=4)


class GatedStore(Protocol):
    """A store that records the version its processes must support. Optional: `Feature.GATES`."""

    def require(self, gate: Gate) -> None:
        """Raise the required version to the gate's, unless it is already as high. It is never lowered.

        From then on an older worker can neither claim nor register. It can still finish or release the jobs that it has, and
        its heartbeats renew its lease but raise `SchemaMismatch`. If it dies, its jobs are rescued when its lease expires.
        """
        ...
