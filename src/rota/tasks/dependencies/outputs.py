"""`Job.output` and `outputs`: results that are passed from one job to another."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Protocol, TypeVar, cast

from rota.codec.pending import Pending, Slot
from rota.codec.values import brief
from rota.errors import ArgumentsError
from rota.model import Dependency

R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)
_MAX_SEARCH_DEPTH = 8


class Output(Pending):
    """The future result of one job, or with `many`, the list of the results of several."""

    __slots__ = ("clients", "ids", "many", "tasks")

    def __init__(self, ids: tuple[str, ...], tasks: frozenset[str], many: bool, clients: tuple[object, ...] = ()) -> None:
        self.ids = ids
        self.tasks = tasks
        self.many = many
        self.clients = clients
        """The client that each job came from. A copy has none."""

    def __reduce__(self) -> tuple[Any, ...]:
        return Output, (self.ids, self.tasks, self.many)

    def __repr__(self) -> str:
        return f"<outputs of {len(self.ids)} jobs>" if self.many else f"<output of job {self.ids[0]}>"


class HasOutput(Protocol[R_co]):
    """A `Job`."""

    @property
    def output(self) -> R_co: ...


def outputs(jobs: Iterable[HasOutput[R]]) -> list[R]:
    """Stand in for the list of these jobs' results, in the order given, as an argument of another job.

    That job waits until all of them have succeeded, and is cancelled if one does not. See `Job.output`.

    >>> from rota import Rota, outputs
    >>> app = Rota("memory://")
    >>> @app.task(keep_result=True)
    ... def square(n: int) -> int:
    ...     return n * n
    >>> @app.task(keep_result=True)
    ... def total(squares: list[int]) -> int:
    ...     return sum(squares)
    >>> with app.together():
    ...     job = total.enqueue(outputs(square.enqueue_many([(1,), (2,), (3,)])))
    >>> _ = app.drain()
    >>> job.result()
    14
    >>> app.close()
    """
    if not isinstance(jobs, Iterable):
        raise ArgumentsError(f"outputs({brief(jobs)}): pass a list of jobs, or use job.output for a single one")
    ids: list[str] = []
    tasks: set[str] = set()
    clients: list[object] = []
    for job in jobs:
        if not isinstance(output := getattr(job, "output", None), Output):
            raise ArgumentsError(f"outputs() got {brief(job)}: pass the jobs that `enqueue` returned")
        ids += output.ids
        tasks |= output.tasks
        clients += output.clients
    return cast(list[R], Output(tuple(ids), frozenset(tasks), many=True, clients=tuple(clients))) if ids else []


def outputs_in(args: Sequence[object], kwargs: Mapping[str, object]) -> dict[str | int, Output]:
    """Return the arguments that are outputs, by index or name. Raises `ArgumentsError` for an output inside an argument."""
    found: dict[str | int, Output] = {}
    named: list[tuple[str | int, object]] = [*enumerate(args), *kwargs.items()]
    for argument, value in named:
        if isinstance(value, Output):
            found[argument] = value
        elif _contains_output(value, _MAX_SEARCH_DEPTH):
            raise ArgumentsError(
                f"argument {argument if isinstance(argument, str) else argument + 1} contains a job's output, which must be a "
                "whole argument: give it a parameter of its own, or pass rota.outputs(jobs) for a list of results"
            ) from None
    return found


def link_outputs(found: Mapping[str | int, Output]) -> tuple[list[Slot], list[Dependency]]:
    """Return the payload's slots for these outputs, and the links that supply them, which must be the job's first."""
    slots: list[Slot] = []
    links: list[Dependency] = []
    for argument, output in found.items():
        slots.append(Slot(argument, len(links) + 1, len(output.ids) if output.many else None))
        links += (Dependency(id, strict=True, output=True) for id in output.ids)
    return slots, links


def _contains_output(value: Any, depth: int) -> bool:
    if isinstance(value, Output):
        return True
    if not depth or type(value) not in (list, tuple, set, frozenset, dict):
        return False
    return any(_contains_output(item, depth - 1) for item in (value.values() if type(value) is dict else value))
