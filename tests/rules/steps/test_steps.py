"""Which calls of a gather match the saved ones, and what a retry from a step forgets."""

from __future__ import annotations

import json
from datetime import UTC, datetime

import pytest

from rota._utils.clock import SECOND
from rota.errors import ConfigError
from rota.model import Link
from rota.model.workflows import Restart
from rota.rules.dependencies import AT_MOST_ONCE, LEADS_TO_ONCE
from rota.rules.steps.names import ERROR, REJECTED, SEEN, Match, call_keys, match_calls, stored_name, wait_mark, wait_name
from rota.rules.steps.restarts import check_from_step, links_from_step, restart, unknown_step

NOW, DAY = 1_750_000_000, 86_400


def match(old: list[tuple[object, ...]], new: list[tuple[object, ...]]) -> Match | None:
    saved, calls = ([[json.dumps(value) for value in call] for call in side] for side in (old, new))
    return match_calls(call_keys(saved), calls, NOW * SECOND)


def iso(seconds: int) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat()


def links(*names: str) -> list[Link]:
    return [Link("job", name, 0) for name in names]


def test_equal_calls_each_keep_their_own_job() -> None:
    assert match([("a",), ("b",), ("a",)], [("a",), ("a",), ("b",)]) == Match([0, 2, 1])


@pytest.mark.parametrize("value", [NOW + 0.5, NOW * 1000, NOW - DAY + 1, iso(NOW), {"at": NOW}])
def test_an_argument_that_is_the_current_time_may_change(value: object) -> None:
    assert match([("a", 0)], [("a", value)]) == Match([0], changed=True)


@pytest.mark.parametrize("value", [NOW - DAY, iso(NOW + DAY), iso(NOW)[:10], "b", None, {"at": NOW, "to": "b"}])
def test_no_other_argument_of_a_single_call_may_change(value: object) -> None:
    assert match([("a", 0)], [("a", value)]) is None


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        pytest.param([("a", 1), ("b", 2)], [("b", 3), ("a", 4)], Match([1, 0], changed=True), id="request ids"),
        pytest.param([("a", 1), ("b", 2)], [("a", 3.5), ("b", 4.5)], None, id="amounts"),
        pytest.param([("a", 1), ("a", 2)], [("a", 3), ("a", 4)], None, id="calls that nothing else tells apart"),
        pytest.param([("a", 1), ("b", 2)], [("a", 1, 0), ("b", 2, 0)], None, id="a further argument"),
    ],
)
def test_an_argument_may_change_in_every_call_if_the_other_arguments_identify_the_calls(old, new, expected) -> None:
    assert match(old, new) == expected


def test_a_restart_forgets_the_marks_and_the_items_of_its_steps() -> None:
    error = stored_name("ship", ERROR)
    steps = {1: "charge", 2: "ship", 3: "ship", 4: None, 5: "ship"}
    items = [*((Link("job", "log", n), step) for n, step in steps.items()), (Link("job", "other", 6), "ship")]
    names = (error, "ship", "ship" + AT_MOST_ONCE, "ship" + LEADS_TO_ONCE)
    assert restart(7, links(error, "ship"), items) == Restart(7, names, (("log", 2, 3), ("log", 5, 5), ("other", 6, 6)))


def test_a_restart_keeps_each_signal_that_was_not_rejected() -> None:
    a, b, c = (wait_name(signal) for signal in "abc")
    kept = restart(1, links(a, b, wait_mark(b, REJECTED), c, wait_name("c", 11)), [], keep_signals=True).signals
    assert kept == ((a, a), (wait_name("a", 1), a), (wait_name("c", 11), c), (wait_name("c", 12), c))


def test_a_mark_of_the_run_is_not_a_step() -> None:
    marks = links(stored_name("", SEEN))
    assert links_from_step(marks, "") == []
    assert "it has none" in str(unknown_step("job", marks, "ship"))


@pytest.mark.parametrize(("count", "ending"), [(20, "'19'. A plain"), (21, "'19' and 1 more. A plain")])
def test_the_error_for_an_unknown_step_lists_up_to_twenty_saved_steps(count: int, ending: str) -> None:
    assert ending in str(unknown_step("job", links(*map(str, range(count))), "ship"))


def test_a_retry_from_a_step_needs_a_name_and_cannot_be_fresh() -> None:
    check_from_step(None, fresh=True)
    check_from_step("ship", fresh=False)
    for step, fresh in (("ship", True), ("", False)):
        with pytest.raises(ConfigError):
            check_from_step(step, fresh)
