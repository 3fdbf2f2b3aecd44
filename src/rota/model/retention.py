"""Records of the retention that tasks declare for their own jobs."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model.states import State

Retention = Mapping[State, Micros]
"""How long a task's finished jobs are kept. `NEVER` means forever, and a state that is missing follows the app."""


class PruneRule(Struct, frozen=True):
    """Selects the jobs of some tasks that reached a final state more than `age` ago."""

    state: State
    age: Micros
    tasks: tuple[str, ...]
    others: bool = False
    """Whether it selects the jobs of all other tasks instead."""


class PrunePosition(Struct, frozen=True, array_like=True):
    """How far a rule has been applied, so that the jobs that it does not select are passed only once."""

    finished_at: Micros
    began: Micros
    """When the rule last started from the oldest job."""
