"""Every method that uses the store has an async version with the same signature and an `a` prefix."""

from __future__ import annotations

import inspect
from collections.abc import Iterator

import pytest

from rota import BoundTask, Job, NamedTask, Rota, Task

HOOKS = {"around", "on_enqueue", "on_failure", "on_start", "on_success"}

TOUCHES_NOTHING = {
    Rota: {
        "task",
        "batch",
        "named",
        "now",
        "schema",
        "within",
        "together",
        "resource",
        "transaction",
        "beside",
        "lifespan",
        "include",
        "wrap_jobs",
        *HOOKS,
    },
    Job: {"stream", "astream", "to_dict"},  # the iterators read the store, and the dict is of the snapshot
    Task: {"using", "schedule", "map", "amap", *HOOKS},
    BoundTask: {"using", "schedule", "map", "amap"},
    NamedTask: {"using"},
}
"""Public methods that ask nothing of the store, or serve both kinds of callers themselves."""


def methods(kind: type) -> Iterator[str]:
    for name, _ in inspect.getmembers(kind, inspect.isfunction):
        if not name.startswith("_"):
            yield name


def twin(name: str) -> str:
    return "await_" if name == "wait" else f"a{name}"


PAIRS = [
    (kind, name)
    for kind, quiet in TOUCHES_NOTHING.items()
    for name in methods(kind)
    if name not in quiet and not inspect.iscoroutinefunction(getattr(kind, name))
]


def test_the_check_covers_every_part_of_the_api() -> None:
    met = {f"{kind.__name__}.{name}" for kind, name in PAIRS}
    assert {"Rota.send", "Rota.drain", "Rota.jobs", "Job.refresh", "Job.wait", "Task.enqueue_many", "NamedTask.enqueue"} <= met


@pytest.mark.parametrize(("kind", "name"), PAIRS, ids=lambda each: each if isinstance(each, str) else each.__name__)
def test_a_method_has_an_async_version_with_the_same_signature(kind: type, name: str) -> None:
    method, other = getattr(kind, name), getattr(kind, twin(name), None)
    assert other is not None, f"{kind.__name__}.{name} has no twin {twin(name)}"
    assert inspect.iscoroutinefunction(other)
    assert inspect.signature(other) == inspect.signature(method)


def test_every_async_method_has_a_sync_version() -> None:
    twins = {(kind, twin(name)) for kind, name in [*PAIRS, (Job, "waiting")]}  # a property that reads the store
    for kind in TOUCHES_NOTHING:
        for name in methods(kind):
            assert not inspect.iscoroutinefunction(getattr(kind, name)) or (kind, name) in twins
