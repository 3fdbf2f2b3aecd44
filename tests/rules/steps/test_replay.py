"""Reading the errors and the order that a replay needs from a job's saved links."""

from __future__ import annotations

import msgspec

from rota.rules.steps.names import GATHER, SEEN, stored_name
from rota.rules.steps.replay import TOP, FailedCall, Mark, ReplayState, StoredError, began, ended, read_replay_state

ERROR, CANCELLED = FailedCall([("builtins", "OSError")], "no"), FailedCall([("asyncio", "CancelledError")], "", cancelled=True)


def read_links(*links: tuple[str, object]) -> ReplayState:
    return read_replay_state((name, msgspec.json.encode(value).decode()) for name, value in links)


def mark(step: str = "", number: int = 0, **fields: object) -> tuple[str, Mark]:
    return stored_name(step, SEEN, number), Mark(**fields)


def order(found: ReplayState, scope: str = TOP) -> list[str]:
    return sorted(found.events[scope], key=found.events[scope].__getitem__)


def test_values_and_errors_replay_in_the_order_in_which_they_were_saved() -> None:
    found = read_links(("a", 1), (ended("b", 0), ERROR), ("b", 2))
    assert (order(found), found.errors) == (["a", ended("b", 0), "b"], {ended("b", 0): StoredError(ERROR, None)})


def test_only_what_precedes_the_first_concurrent_run_is_unordered() -> None:
    found = read_links(
        ("a", 1), (ended("b", 0), ERROR), mark(seconds=2.0), ("c", 1), (ended("d", 0), ERROR), mark("", 1, seconds=1.0)
    )
    assert (found.unordered, found.seconds) == ({"a", ended("b", 0)}, 2.0)


def test_an_error_that_was_saved_late_follows_the_steps_that_it_names() -> None:
    found = read_links(
        ("a", 1), ("b", 1), ("c", 1), (ended("d", 0), FailedCall([("builtins", "OSError")], "no", after=["a", "b"]))
    )
    assert (order(found), ended("d", 0) in found.unordered) == (["a", "b", ended("d", 0), "c"], False)


def test_a_cancelled_try_is_left_out_of_the_replay_order_and_voids_the_value_before_it() -> None:
    found = read_links(("a", 1), (ended("a", 0), CANCELLED), ("b", 1), (ended("c", 0), ERROR))
    assert (order(found), found.with_outcomes("abcd", TOP)) == (["b", ended("c", 0)], ["b", "c"])


def test_a_step_that_only_began_has_no_outcome() -> None:
    assert read_links(mark(began={began("a", 0): None}), mark("b", error=CANCELLED)).with_outcomes("ab", TOP) == []


def test_an_error_in_a_mark_counts_until_it_is_forgotten() -> None:
    failed = mark("a", error=ERROR)
    assert read_links(failed).errors == {ended("a", 0): StoredError(ERROR, failed[0])}
    found = read_links(mark(began={began("a", 0): None}), failed, mark("", 1, forgotten=[failed[0]], strict=True))
    assert (found.errors, found.retried_at, found.overtaken, found.strict) == ({}, {ended("a", 0): (2,)}, {began("a", 0)}, True)


def test_a_later_mark_leaves_the_replay_strict() -> None:
    later = mark("", 1, seconds=1.0)
    assert (read_links(later).strict, read_links(mark(strict=True), later).strict) == (False, True)


def test_a_later_mark_adds_to_the_skipped_and_the_nested_steps() -> None:
    outer = ended("outer", 0)
    first = mark(inside={ended("a", 0): outer}, skipped=["y"])
    second = mark("", 1, inside={ended("b", 0): outer}, skipped=["z"])
    found = read_links(first, ("a", 1), second, ("b", 1), ("outer", 1))
    assert (order(found, outer), order(found), found.skipped) == (["a", "b"], ["outer"], {"y", "z"})


def test_a_value_takes_the_position_of_its_forgotten_error() -> None:
    failed = mark("a", error=ERROR)
    found = read_links(failed, ("b", 1), mark(forgotten=[failed[0]]), ("a", 1))
    assert (order(found), found.moved, found.with_outcomes("a", TOP)) == ([ended("a", 0), "b"], {"a"}, ["a"])


def test_a_forgotten_wait_takes_the_position_of_its_new_end() -> None:
    timed_out = mark("a", error=ERROR, waits=True)
    found = read_links(("a", 1), timed_out, ("b", 1), mark(forgotten=[timed_out[0]]), mark("a", 1, waits=True))
    assert order(found) == ["a", "b", ended("a", 0)]


def test_a_mark_can_put_its_event_before_an_earlier_one() -> None:
    found = read_links(("a", 1), mark(began={began("b", 0): "a"}), mark("b", before="a"))
    assert order(found) == [began("b", 0), ended("b", 0), "a"]


def test_nested_steps_replay_within_the_try_around_them() -> None:
    first, second = ended("outer", 0), ended("outer", 1)
    inside = mark(inside={ended("a", 0): first, ended("a", 1): second}, skipped=["z"])
    found = read_links(inside, (ended("a", 0), ERROR), ("a", 1), ("outer", 1))
    assert [order(found, scope) for scope in (first, second, TOP)] == [[ended("a", 0)], ["a"], ["outer"]]
    assert found.skipped == {"z"}


def test_a_mark_without_fields_is_the_end_of_a_wait() -> None:
    assert order(read_links(("a", 1), (stored_name("a", SEEN), None))) == ["a", ended("a", 0)]


def test_a_value_is_stored_under_its_name_and_other_tags_are_no_events() -> None:
    assert order(read_links((stored_name("a", GATHER), {}), (stored_name("a"), 1))) == ["a"]


def test_an_error_keeps_its_position_if_the_steps_that_it_names_are_gone() -> None:
    found = read_links(("a", 1), (ended("b", 0), FailedCall([("builtins", "OSError")], "no", after=["gone"])))
    assert order(found) == ["a", ended("b", 0)]


def test_only_a_mark_that_forgets_errors_lets_steps_overtake() -> None:
    found = read_links(mark(began={began("a", 0): None}))
    assert (found.retried_at, found.overtaken) == ({}, set())


def test_a_forgotten_error_also_drops_an_earlier_mark_of_its_try() -> None:
    later = mark("a", 1, error=ERROR)
    assert read_links(mark("a", error=CANCELLED), later, mark(forgotten=[later[0]])).errors == {}


def test_only_a_new_cancellation_voids_the_value_before_it() -> None:
    cancelled = mark("a", error=CANCELLED)
    earlier_and_later = [
        (cancelled, mark("a", 1, error=CANCELLED)),
        (cancelled, (ended("a", 0), CANCELLED)),
        (mark(), (ended("a", 0), ERROR)),
    ]
    assert ["a" in order(read_links(earlier, ("a", 1), later)) for earlier, later in earlier_and_later] == [False, True, True]
