"""The commands that check a signal, show a job's warnings and retry a job from a step."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from shutil import copyfile

import pytest

from cli.conftest import Call
from rota import Rota, WaitTimeout, current_job
from rota.codec.signal_types import describe_type
from support.imports import Imports
from support.orders import Orders

APPROVAL = 'Approval as {"ok": bool, "note"?: str}'


@pytest.fixture
def url(tmp_path: Path, sqlite_tables: Path) -> str:
    return f"sqlite:///{copyfile(sqlite_tables, tmp_path / 'jobs.db')}"


@pytest.fixture
def orders(url: str) -> Iterator[Orders]:
    with Rota(url) as app:
        yield Orders(app)


def test_a_step_is_shown_with_its_times(orders: Orders, call: Call) -> None:
    job = orders.app.task(lambda: current_job().step("count", len, "ab"), name="count").enqueue()
    orders.app.drain()
    [saved], [shown] = job.steps(), call.json("jobs", "show", job.id)["steps"]
    assert (datetime.fromisoformat(shown["ended_at"]), shown["took"]) == (saved.ended_at, saved.took)
    assert re.search(r"count = 2  \(took .+, ended 20", call.result("jobs", "show", job.id).stdout)


def test_messages_are_posted_checked_and_shown(orders: Orders, call: Call) -> None:
    job = orders.app.task(lambda: [current_job().receive_next("status", str) for _ in "ab"], name="track").enqueue()
    orders.app.drain()
    explained = call.json("jobs", "explain", job.id)
    assert (explained["messages"], explained["signals"], explained["expects"]) == (["status"], [], {"status": "str"})
    assert f"rota jobs post {job.id} status JSON" in explained["sentences"][0]
    assert [group["signal"] for group in call.json("jobs", "signals")["signals"]] == ["status"]
    assert "did you mean the message 'status'?" in call.result("jobs", "signal", job.id, "status").stderr
    assert "did you mean 'status'?" in call.result("jobs", "post", job.id, "statsu").stderr
    assert not call.json("jobs", "post", job.id, "status", "7", "--id", "a", status=1)["added"]
    posts = [("1", "a"), ("2", "a"), ("3", "b"), ("4", "c")]
    added = [call.json("jobs", "post", job.id, "status", f'"{value}"', "--id", id)["added"] for value, id in posts]
    assert added == [True, False, True, True]
    orders.app.drain()
    shown = call.json("jobs", "show", job.id)
    assert [(step["kind"], step["value"]) for step in shown["steps"]] == [("message", "1"), ("message", "3")]
    assert shown["unread"] == [{"name": "statsu", "value": None}, {"name": "status", "value": "4"}]
    assert "status = '4'" in call("jobs", "show", job.id)
    assert [each["action"] for each in shown["changes"]].count("post") == 4


def test_a_signal_that_does_not_fit_is_refused_unless_forced(orders: Orders, call: Call) -> None:
    job = orders.order.enqueue()
    orders.app.drain()
    assert f"approval: signal awaited, expects {APPROVAL}" in call("jobs", "show", job.id)
    explained = call.json("jobs", "explain", job.id)
    assert (explained["expects"], APPROVAL in explained["sentences"][1]) == ({"approval": APPROVAL}, True)
    refused = call.result("jobs", "signal", job.id, "approval", '{"ok": "yes"}')
    assert refused.exit_code == 1
    assert f"value.ok: expected `bool`, got `str`. The job expects {APPROVAL}" in refused.stderr
    assert job.steps()[-1].pending
    forced = call.json("jobs", "signal", job.id, "approval", "1", "--force")
    assert (forced["sent"], forced["mismatch"], job.steps()[-1].value) == (True, "value: expected `object`, got `int`", 1)


@pytest.mark.parametrize("last", [describe_type(str), "null"])
def test_a_signal_is_checked_against_the_type_that_the_job_awaited_last(orders: Orders, call: Call, last: str) -> None:
    job = orders.redeployed.enqueue(last)
    orders.app.drain()
    assert call.json("jobs", "signal", job.id, "reply", '"yes"')["sent"]


def test_an_unknown_signal_is_sent_with_a_warning(orders: Orders, call: Call) -> None:
    job = orders.order.enqueue()
    orders.app.drain()
    sent = call.result("jobs", "signal", job.id, "Aproval")
    assert (sent.exit_code, "did you mean 'approval'?" in sent.stderr) == (0, True)
    assert call.json("jobs", "signal", job.id, "other")["warning"].endswith("it waits for 'approval'")
    assert call.json("jobs", "signal", job.id, "approval", '{"ok": true}')["warning"] is None


def test_an_old_warning_is_shown_first(orders: Orders, call: Call) -> None:
    job = orders.stray.enqueue("it skipped 'reserve'")
    orders.app.drain()
    assert call("jobs", "show", job.id).splitlines()[1].split(maxsplit=1) == ["warning", "it skipped 'reserve'"]
    assert call.json("jobs", "show", job.id)["warnings"] == ["it skipped 'reserve'"]


def test_a_retry_from_a_step_lists_what_runs_again_and_asks(orders: Orders, call: Call) -> None:
    job = orders.failed()
    retry = ("jobs", "retry", job.id, "--from-step", "labels")
    plan = (
        "  labels: enqueues its 2 jobs again\n  approval: the signal must be sent again\n  <b>ship: runs again\nkept: charge\n"
    )
    assert call(*retry, "--dry-run").endswith(plan)
    dry = call.json(*retry, "--dry-run")
    assert (dry["total"], len(dry["again"]), [step["name"] for step in dry["kept"]]) == (1, 3, ["charge"])
    declined = call.result(*retry, input="n\n")
    assert (declined.exit_code, plan in declined.stderr, job.refresh().status) == (1, True, "failed")
    assert "retried (was failed)" in call(*retry, input="y\n")
    orders.app.drain()
    assert (orders.ran, job.steps()[-1].pending) == (["label", "label"], True)


def test_a_retry_from_a_step_offers_to_keep_signals(orders: Orders, call: Call) -> None:
    job = orders.failed()
    retry = ("jobs", "retry", job.id, "--from-step", "labels")
    assert "forgets signals: approval (pass --keep-signals" in call(*retry, "--dry-run")
    assert "approval: the signal is kept" in call(*retry, "--keep-signals", "--dry-run")
    assert call.json(*retry, "--keep-signals", "--dry-run")["signals"] == {"approval": "kept"}
    assert "needs --from-step" in call.result("jobs", "retry", job.id, "--fresh", "--keep-signals").stderr
    call(*retry, "--keep-signals", "--yes")
    orders.app.drain()
    assert orders.ran == ["label", "label", "ship"]


def test_a_late_signal_is_reported_as_stored(orders: Orders, call: Call) -> None:
    @orders.app.task(name="nag")
    def nag() -> None:
        with suppress(WaitTimeout):
            current_job().receive("answer", timeout=0)
        current_job().sleep("pause", "1d")

    job = nag.enqueue()
    orders.app.drain()
    assert "only if it waits again" in call.result("jobs", "signal", job.id, "answer").stderr
    assert "another signal came first" in call.result("jobs", "signal", job.id, "answer").stderr


def test_the_list_has_the_jobs_that_a_kept_gather_retries(orders: Orders, call: Call) -> None:
    tries: list[int] = []

    @orders.app.task(name="invert", keep_result=True, max_attempts=1)
    def invert(number: int) -> float:
        tries.append(number)
        return 1 / number

    @orders.app.task(name="parts")
    def parts() -> None:
        try:
            current_job().gather("parts", invert, [(0,), (1,)])
        finally:
            orders.save("report", "null")  # as a concurrent step would

    job = parts.enqueue()
    orders.app.drain()
    retry = ("jobs", "retry", job.id, "--from-step", "report")
    assert "parts: is kept, but retries its 1 job that did not succeed" in call(*retry, "--dry-run")
    tries.clear()
    call(*retry, "--yes")
    orders.app.drain()
    assert tries == [0]


def test_a_retry_from_a_step_takes_one_job_and_a_step_that_it_has(orders: Orders, call: Call) -> None:
    job = orders.failed()
    assert "did you mean 'labels'?" in call.result("jobs", "retry", job.id, "--from-step", "label").stderr
    call("jobs", "retry", job.id, "--status", "failed", "--from-step", "labels", "--yes", status=2)
    call("jobs", "retry", job.id, "--from-step", "labels", "--fresh", "--yes", status=2)
    assert job.refresh().status == "failed"


@pytest.mark.parametrize("more", [("--followers",), ("--set", "address=Oslo")])
def test_a_retry_from_a_step_combines_with_other_options(orders: Orders, call: Call, more: tuple[str, ...]) -> None:
    job = orders.failed()
    call("jobs", "retry", job.id, "--from-step", "<b>ship", "--yes", *more)
    orders.app.drain()
    assert (orders.ran, job.result()) == (["ship"], True)


def test_a_signal_is_kept_for_the_retry_of_a_cancelled_job(orders: Orders, call: Call) -> None:
    job = orders.order.enqueue()
    orders.app.drain()
    job.cancel()
    signal = ("jobs", "signal", job.id, "approval", '{"ok": true}')
    assert "pass --keep" in call.result(*signal).stderr
    assert f"rota jobs retry {job.id}" in call(*signal, "--keep")
    job.retry()
    orders.app.drain()
    assert job.result() is True


def test_a_long_plan_still_lists_every_gather_and_signal(orders: Orders, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.admin.steps.retry_plan.MAX_STEPS", 1)
    plan = call("jobs", "retry", orders.failed().id, "--from-step", "charge", "--dry-run")
    assert [line.strip() for line in plan.splitlines() if line.startswith("  ")] == [
        "charge: runs again",
        "labels: enqueues its 2 jobs again",
        "approval: the signal must be sent again",
        "1 more: run again",
    ]


def test_a_filter_retries_the_jobs_that_have_the_step(orders: Orders, call: Call) -> None:
    imports = Imports(orders.app)
    jobs = [imports.failed(), imports.failed()]
    imports.broken.clear()
    retry = ("jobs", "retry", "--status", "failed", "--from-step", "embed")
    assert call.json(*retry, "--dry-run")["total"] == 2
    declined = call.result(*retry, input="n\n")
    assert "embed: enqueues its 3 jobs again" in declined.stderr
    assert "skipping 2 jobs without that saved step" in declined.stderr
    assert ("Retry 2 jobs" in declined.output, jobs[0].refresh().status) == (True, "failed")
    assert call(*retry, "--yes") == "retried 2 of 2 jobs\n"
    orders.app.drain()
    assert ([job.refresh().result() for job in jobs], len(imports.calls)) == ([[0, 10, 20]] * 2, 6)


@pytest.mark.parametrize("command", ["show", "explain"])
@pytest.mark.parametrize("handler", ["mark", "none"])
def test_only_a_saved_error_needs_a_retry_from_its_step(orders: Orders, call: Call, command: str, handler: str) -> None:
    job = Imports(orders.app, handler).failed()
    words = " ".join(call("jobs", command, job.id).split())
    assert (f"rota jobs retry {job.id} --from-step embed" in words) == (handler == "mark")


def test_an_error_after_a_saved_one_needs_a_plain_retry(orders: Orders, call: Call) -> None:
    @orders.app.task(name="parse", max_attempts=1)
    def parse() -> None:
        with suppress(ValueError):
            current_job().step("first", int, "one")
        current_job().step("mark", lambda: None)
        int("two")

    job = parse.enqueue()
    orders.app.drain()
    assert f"retry {job.id} --from-step" not in call("jobs", "show", job.id)
