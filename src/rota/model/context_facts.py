"""The facts that Rota keeps in a job's context, beside the user's context variables.

They have no columns: few jobs have one, and a debounced call replaces them with the context. Give a
new fact a field in `rota.model.jobs.FIELDS` instead. A batch is a member too, at a fixed place: see `rota.model.batches`.
"""

from __future__ import annotations

from typing import Any, Generic, TypeVar

from msgspec import MsgspecError, Raw, defstruct, json

from rota._utils.clock import Micros

_T = TypeVar("_T")


class Fact(Generic[_T]):
    """A member of a context, which is `None` or a JSON object with at least one member."""

    def __init__(self, name: str, kind: type[_T]) -> None:
        self.name = name
        member = defstruct("Member", [("value", kind, None)], rename={"value": name})
        self._decode = json.Decoder(member).decode

    def add(self, context: str | None, value: _T | Raw) -> str:
        """Return the context with this fact. The other members keep their text and their order."""
        member = f'"{self.name}":{json.encode(value).decode()}'
        return f"{{{member}}}" if context is None else f"{context[:-1]},{member}}}"

    def replace(self, context: str, value: _T) -> str:
        """Return a context that has this fact, with another value for it."""
        return json.encode({**json.decode(context, type=dict[str, Raw]), self.name: value}).decode()

    def read(self, context: str | None) -> _T | None:
        """Return the fact, or `None` if the context lacks it or cannot be read."""
        if context is None or self.name not in context:
            return None
        try:
            return self._decode(context).value  # type: ignore[attr-defined, no-any-return]
        except (MsgspecError, ValueError, RecursionError, TypeError):  # a preview's `TruncatedJson` raises TypeError
            return None


TIMEOUT = Fact("rota.timeout", float)
"""The job's own timeout, in seconds. Zero means no limit."""
SCHEDULE = Fact("rota.schedule", tuple[str, Micros])
"""The name of a periodic job's schedule, and the time of its run."""
OWNER = Fact("rota.user", str)
"""The user of the restricted grant that enqueued the job over HTTP."""
METADATA = Fact("rota.metadata", dict[str, str])
"""The strings that `using(metadata=…)` and `on_enqueue` hooks attached."""
PARAMETERS = Fact("rota.parameters", list[str])
"""The parameters that the positional arguments of a Django task were for. The last may be such as `*items`."""
SAVED_IN_PUBLIC = Fact("rota.saved_in_public", bool)
"""Set if an app with tenants has saved the job's schedule outside any tenant."""
POSITIONAL = Fact("rota.positional", int)
"""How many arguments the caller passed by position."""


def without_bookkeeping(context: Any, *wanted: Fact[Any]) -> Any:
    """Return a decoded context without what Rota keeps for itself. The facts that the job's sender has chosen stay.

    >>> without_bookkeeping({"shop": 7, "rota.timeout": 5, "rota.positional": 1})
    {'shop': 7, 'rota.timeout': 5}
    """
    if not isinstance(context, dict):
        return context
    kept = {TIMEOUT.name, OWNER.name, METADATA.name, *(fact.name for fact in wanted)}
    return {name: value for name, value in context.items() if name in kept or not name.startswith("rota.")}
