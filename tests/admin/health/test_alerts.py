"""Which alerts are sent, on virtual time."""

from __future__ import annotations

import pytest

from rota._utils.clock import SECOND
from rota.admin.health.alerts.rules import MAX_UNDELIVERED, RETRY_FOR, AlertState, Changes, Policy, evaluate, still_deliverable
from rota.admin.health.problems.kinds import Problem, ProblemKind, Severity

ROUND = 30 * SECOND
POLICY = Policy(hold=2 * ROUND, max_step=ROUND)
OUTAGE = Problem(ProblemKind.FALLEN, "crashed")
ROUNDS = {".": [], "X": [OUTAGE], "w": [Problem(ProblemKind.FALLEN, "restarted", severity=Severity.WARNING)], "?": None}


def sent(rounds: str, policy: Policy = POLICY) -> str:
    """A mark for each round: F and R when a problem fires and resolves, U and A when the store is unavailable and back."""
    state = AlertState()
    marks = ""
    for number, found in enumerate(rounds):
        state, changes = evaluate(state, {"": ROUNDS[found]}, policy, number * ROUND)
        if changes is None:
            marks += "."
        else:
            marks += "".join("U" if alert.finding.name == "unavailable" else "F" for alert in changes.firing)
            marks += "".join("A" if alert.finding.name == "unavailable" else "R" for alert in changes.resolved)
    return marks


@pytest.mark.parametrize(
    ("rounds", "expected"),
    [
        pytest.param("XXXXX....XXX", "..F....R...F", id="lasting"),
        pytest.param("XX...XX...", "..........", id="brief"),
        pytest.param("XXX..X..X.X...", "..F..........R", id="flapping"),
        pytest.param("X..X..X..X", "......F...", id="intermittent"),
        pytest.param("XXX????XXXX...", "..F..U...A...R", id="kept while the store is unavailable"),
        pytest.param("wwwwXXXwww", "......F..R", id="warnings are not sent"),
    ],
)
def test_a_problem_is_sent_once_when_it_has_lasted_and_once_when_it_is_gone(rounds: str, expected: str) -> None:
    assert sent(rounds) == expected


def test_a_warning_is_sent_again_only_when_it_first_becomes_an_outage() -> None:
    assert sent("wwwXwXw...", Policy(2 * ROUND, ROUND, Severity.WARNING)) == "..FF.....R"


def test_time_without_a_watcher_does_not_count() -> None:
    state, _ = evaluate(AlertState(), {"": [OUTAGE]}, POLICY, 0)
    assert evaluate(state, {"": [OUTAGE]}, POLICY, 1000 * ROUND)[1] is None


def test_the_problems_of_a_round_are_one_message_with_outages_first() -> None:
    found = {"a": ROUNDS["w"], "b": [OUTAGE], "c": None}
    _, changes = evaluate(AlertState(), found, Policy(0, ROUND, Severity.WARNING), 0)
    assert changes is not None
    assert [alert.finding.store for alert in changes.firing] == ["b", "c", "a"]


def test_only_the_newest_undelivered_messages_are_kept() -> None:
    messages = [Changes(at, (), ()) for at in range(50)]
    assert still_deliverable(messages, 50) == messages[-MAX_UNDELIVERED:]
    assert still_deliverable(messages, RETRY_FOR + 47) == messages[48:]
