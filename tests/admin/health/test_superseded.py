"""The health of a debounced task whose jobs are superseded before they run out of attempts."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rota import Abandon, Job, Retry, Rota, Snooze, current_job
from rota.admin.health import check
from rota.admin.health.problems import failures
from rota.admin.health.problems.kinds import Problem
from support.apps import Clock, clock

__all__ = ["clock"]


class Site:
    def __init__(self, app: Rota, clock: Clock) -> None:
        self.app = app
        self.clock = clock

        @app.task(name="rebuild", key=lambda site, outcome: site, replace=True, retry="1h", max_attempts=5)
        def rebuild(site: str, outcome: str) -> None:
            errors = {"error": OSError("disk 7 is gone"), "retry": Retry(), "snooze": Snooze("1h"), "abandon": Abandon("no")}
            if outcome != "success":
                raise errors[outcome]

        self.rebuild = rebuild

    def run(self, outcome: str, calls: int = 1, site: str = "shop", gap: int = 2) -> Job[None]:
        for _ in range(calls):
            self.clock.forward(gap)
            job = self.rebuild.enqueue(site, outcome)
            self.app.drain()
        return job

    def failing(self) -> list[Problem]:
        return [each for each in self.app.check(jobs=True) if each.name == "failing"]

    def has_outage(self) -> bool:
        return any(each.severity == "critical" for each in self.failing())


@pytest.fixture
def site(store_url: str, clock: Clock) -> Iterator[Site]:
    with Rota(store_url, clock=clock) as app:
        yield Site(app, clock)


@pytest.mark.all_stores
def test_three_failed_calls_are_an_outage_until_a_successor_succeeds(site: Site) -> None:
    site.run("error", 2)
    assert not site.has_outage()
    last = site.run("error")
    assert [(each.severity, each.jobs) for each in site.failing()] == [("critical", 1)]
    site.rebuild.enqueue("shop", "success")
    [problem] = site.failing()
    assert (problem.severity, problem.jobs, problem.job) == ("critical", 0, last.id)
    assert problem.text.endswith("superseded 3 of its jobs before their retry: OSError: disk 7 is gone")
    assert "disk 7" not in problem.summary
    site.app.drain()
    assert not site.failing()


@pytest.mark.all_stores
def test_polling_counts_once_a_single_job_would_have_run_out_of_attempts(site: Site) -> None:
    site.run("retry", 9, gap=2_400)  # every second call comes before the retry is due
    site.run("retry", 3, site="blog")
    assert not site.failing()
    site.run("retry")
    assert site.has_outage()
    site.run("success")
    assert not site.failing()


def test_a_task_that_may_poll_often_raises_no_alarm(site: Site) -> None:
    site.rebuild = site.rebuild.using(max_attempts=100)
    site.run("retry", 12, gap=2_400)
    assert not site.failing()


@pytest.mark.all_stores
def test_snoozes_and_errors_followed_by_a_successors_success_are_not_an_outage(site: Site) -> None:
    for _ in range(3):
        site.run("error", 2)
        site.run("success")
    site.run("snooze", 6)
    assert not site.failing()


@pytest.mark.parametrize("outcome", ["retry", "snooze"])
def test_errors_do_not_count_while_the_key_polls(site: Site, outcome: str) -> None:
    site.run("error", 3)
    site.run(outcome)
    assert site.has_outage()
    site.run(outcome, gap=840)  # a job may poll this long and then fail again
    assert site.has_outage()
    site.run(outcome, gap=61)
    assert not site.has_outage()
    site.rebuild.enqueue("shop", "error")
    assert not site.has_outage()
    site.app.drain()
    assert site.has_outage()


@pytest.mark.all_stores
def test_the_outage_ends_once_a_successor_saves_a_step_and_sleeps(site: Site) -> None:
    @site.app.task(key=lambda site, outcome: site, replace=True, retry="1h")
    def remind(site: str, outcome: str) -> None:
        if outcome == "error":
            raise OSError
        current_job().step("price", int)
        current_job().sleep("wait", "1d")

    site.rebuild = remind
    site.run("error", 3)
    site.run("success")
    site.clock.forward(901)
    assert not site.has_outage()


def test_polling_is_an_outage_when_all_examined_jobs_are_polls(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    site.run("retry", 8)
    assert not site.has_outage()
    monkeypatch.setattr(failures, "MAX_EXAMINED", 6)
    assert site.has_outage()


def test_the_outage_outlasts_a_success_of_another_key_and_ends_with_a_cancel(site: Site) -> None:
    last = site.run("error", 6)
    site.run("success", site="blog")
    assert site.has_outage()
    last.cancel()
    assert not site.failing()


def test_the_outage_outlasts_a_final_failure_and_ends_with_the_next_success(site: Site) -> None:
    site.run("error", 6)
    site.run("abandon")
    assert site.has_outage()
    site.run("success")
    assert not site.has_outage()


def test_the_cancelled_jobs_of_other_tasks_do_not_hide_the_outage(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (check, failures):
        monkeypatch.setattr(module, "MAX_EXAMINED", 2)
    site.run("error", 3)
    site.clock.forward(2)
    for _ in range(2):
        site.app.send("other").cancel()
    assert site.has_outage()


def test_the_warning_for_a_superseded_failure_ends_like_that_for_a_failed_job(site: Site) -> None:
    for outcome in ("success", "error", "abandon"):
        site.run(outcome)
    assert [each.severity for each in site.failing()] == ["warning"]
    site.clock.forward(2 * 3_600)
    assert not site.failing()
