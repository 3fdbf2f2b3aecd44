"""Deciding a job's outcome from how its attempt ended."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from rota.model import Again, Cancelled, Claimed, Cooldown, Failed, Failure, Outcome, Released, Snoozed, State, Succeeded
from rota.model.control import Abandon, Retry, Snooze
from rota.rules.limits import Declared, Limit, limits_of
from rota.rules.outcomes import Interrupted, Raised, Stopped, decide, is_retained, unknown_task_outcome
from rota.rules.retry.policies import Fixed, FunctionPolicy, Never

NO = Failure("ValueError", "no")


def job(claim: int = 1, excused: int = 0, max_attempts: int = 3) -> Claimed:
    return Claimed("id", "ship", "goods", "{}", claim, excused, max_attempts)


def raised(error: BaseException, claimed: Claimed, policy: object = None) -> Outcome:
    return decide(Raised(error, NO), claimed, policy or Fixed(5), 0.5)  # type: ignore[arg-type]


def test_a_task_function_that_raised_is_tried_again_while_attempts_remain() -> None:
    assert raised(ValueError(), job(claim=2)) == Again(NO, 5_000_000)
    assert raised(ValueError(), job(claim=3)) == Failed(NO)


def test_excused_claims_do_not_count_as_attempts() -> None:
    assert raised(ValueError(), job(claim=7, excused=5)) == Again(NO, 5_000_000)


def test_a_retry_policy_may_fail_a_job_before_its_last_attempt() -> None:
    assert raised(ValueError(), job(), Never()) == Failed(NO)


def test_a_control_exception_overrides_the_retry_policy() -> None:
    assert raised(Retry(9), job(), Never()) == Again(NO, 9_000_000)
    assert raised(Abandon("off"), job()) == Failed(NO)
    assert raised(Snooze(9), job(claim=3), Never()) == Snoozed(9_000_000)


def test_a_task_cannot_ask_for_more_attempts_than_it_has() -> None:
    assert raised(Retry(9), job(claim=3)) == Failed(NO)


LIMITS = limits_of("ship", concurrency=2, rate=["10/m", Limit("1/s", name="partner")])


@pytest.mark.parametrize(
    ("limit", "closed"),
    [
        (True, ("rate of ship", "partner")),
        ("partner", ("partner",)),
        ("concurrency of ship", ("concurrency of ship",)),
    ],
)
def test_a_task_function_may_report_an_external_rate_limit(limit: bool | str, closed: tuple[str, ...]) -> None:
    cooldown = Cooldown(closed, 9_000_000)
    end = Raised(Retry(9, limit=limit), NO)
    assert decide(end, job(), Never(), 0.5, LIMITS) == Again(NO, 9_000_000, cooldown)
    assert decide(end, job(claim=3), Never(), 0.5, LIMITS) == Failed(NO, cooldown)


def test_a_cooldown_applies_to_all_limits_of_a_task_that_has_no_rate() -> None:
    outcome = decide(Raised(Retry(9, limit=True), NO), job(), Never(), 0.5, limits_of("ship", [2, Limit(3, name="dock")]))
    assert outcome == Again(NO, 9_000_000, Cooldown(("concurrency of ship", "dock"), 9_000_000))


@pytest.mark.parametrize(
    ("limit", "limits", "message"),
    [
        ("partnr", limits_of("ship", rate=Limit("1/s", name="partner")), "limit='partnr' matches no limit: {}'partner'"),
        (True, (), "limit=True matches no limit: declare a rate or a concurrency limit on ship"),
    ],
)
def test_a_limit_that_the_task_does_not_have_is_reported(limit: bool | str, limits: tuple[Declared, ...], message: str) -> None:
    for claim, kind in ((1, Again), (3, Failed)):
        outcome = decide(Raised(Retry(9, limit=limit), NO), job(claim), Never(), 0.5, limits)
        assert isinstance(outcome, kind)
        assert (outcome.failure.message, outcome.cooldown) == (f"no ({message.format('the limits of ship are ')})", None)


def test_a_faulty_policy_costs_no_attempt_and_is_reported() -> None:
    outcome = raised(ValueError(), job(), FunctionPolicy(lambda attempt, error: "soon"))  # type: ignore[arg-type, return-value]
    assert isinstance(outcome, Again)
    assert outcome.wait == 3_000_000
    assert outcome.failure.message.startswith("no (the retry function ")


def test_a_cancellation_and_an_interruption_are_not_failures() -> None:
    assert decide(Stopped(), job(claim=3), Fixed(5), 0.5) == Cancelled()
    assert decide(Interrupted("the worker was shut down"), job(claim=3), Fixed(5), 0.5) == Released("the worker was shut down")


@pytest.mark.parametrize("kept", [State.SUCCEEDED, State.FAILED, State.CANCELLED])
def test_only_a_finished_job_whose_state_is_not_kept_is_deleted(kept: State) -> None:
    final = {State.SUCCEEDED: Succeeded(), State.FAILED: Failed(NO), State.CANCELLED: Cancelled()}
    assert [state for state, outcome in final.items() if is_retained(outcome, frozenset({kept}))] == [kept]
    assert all(is_retained(outcome, frozenset()) for outcome in (Again(NO, 1), Snoozed(1), Released("stopping")))


def test_a_job_of_an_unknown_task_is_released_twelve_times_and_then_fails() -> None:
    reason = "no performer is named ship"
    assert unknown_task_outcome(replace(job(), unknown_releases=11)) == Released(reason, wait=900_000_000, unknown_releases=12)
    assert unknown_task_outcome(replace(job(), unknown_releases=12), remedy="add it") == Failed(
        Failure("UnknownTask", f"{reason} (add it)")
    )
