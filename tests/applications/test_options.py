"""The generated applications draw every option, so that a new one meets the others."""

from __future__ import annotations

from collections import defaultdict
from inspect import signature
from pathlib import Path

import pytest

from applications.options import LIMITS, declared_options, job_options, limit_options, task_options, timing_options
from applications.plans import draw
from applications.promises import START
from rota import Cron, Every, Limit, Rota, Task, TaskDefaults
from rota.tasks.batches import BatchOptions

SEEDS = range(200)
OPTIONS = {
    "task": {*signature(Rota.task).parameters} - {"self", "function"},
    "batch": {*signature(Rota.batch).parameters, *BatchOptions.__annotations__} - {"self", "options"},
    "defaults": {*TaskDefaults.__annotations__},
    "using": {*signature(Task.using).parameters} - {"self"},
    **{kind.__name__: {*signature(kind).parameters} for kind in (Limit, Cron, Every)},
}
NOT_DRAWN = {
    # The task would run in another process, which has neither the test clock nor the model.
    "isolated": "execution/test_inline_isolated.py::test_an_isolated_task_function_runs_in_another_process",
    # It needs an isolated task, and real time.
    "soft_timeout": "execution/test_timeout_options.py::test_an_isolated_task_may_catch_its_soft_timeout_until_it_is_killed",
}
"""The options that cannot work on a test clock with `drain`, each with the test that covers it."""


@pytest.fixture(scope="module")
def drawn() -> dict[str, set[str]]:
    """The names of the arguments that the plans pass to each part of the API."""
    found: dict[str, set[str]] = defaultdict(set)
    for verb, arguments in (action for seed in SEEDS for action in draw(seed)):
        match verb:
            case "deploy":
                defaults = arguments.get("defaults", {})
                found["defaults"].update(task_options(defaults))
                for task, spec in arguments["specs"].items():
                    found["batch" if "size" in spec else "task"].update(declared_options(task, spec, defaults))
                    found["Limit"].update(*(limit_options(kind, spec[kind]) for kind in LIMITS if kind in spec))
            case "enqueue":
                found["using"].update(job_options(arguments, START))
            case "schedule":
                kind, options = timing_options(arguments["timing"], START)
                found[kind.__name__].update(options)
    return found


@pytest.mark.parametrize("part", OPTIONS)
def test_every_option_is_drawn(drawn: dict[str, set[str]], part: str) -> None:
    assert drawn[part] == OPTIONS[part] - NOT_DRAWN.keys(), "draw a new option in plans.py, and check its effect in promises.py"


@pytest.mark.parametrize("option", NOT_DRAWN)
def test_an_option_that_is_not_drawn_has_a_test_of_its_own(option: str) -> None:
    path, _, test = NOT_DRAWN[option].partition("::")
    source = (Path(__file__).parents[1] / path).read_text("utf-8")
    assert option in OPTIONS["task"]
    assert f"def {test}(" in source
