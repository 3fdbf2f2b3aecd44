"""What the commands print beyond their bounds."""

from __future__ import annotations

import io
import logging
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Literal

import pytest

from cli.conftest import Call
from cli.test_rows import read
from rota import Every, Rota, current_job
from rota.cli.loader.find_app import _describe_apps
from rota.cli.output.log_writer import BackgroundHandler
from rota.errors import ArgumentsError
from rota.execution.lost_exceptions import warn
from rota.model import NewJob
from rota.tasks.current_job import attempt_of
from support.patience import PATIENCE


@pytest.fixture
def app(url: str) -> Iterator[Rota]:
    with Rota(url) as app:
        yield app


def test_a_job_lists_its_first_parents_and_counts_the_others(app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.list._MAX_PARENTS", 2)
    parents = [app.send("part") for _ in range(5)]
    shown = call("jobs", "show", app.named("total").using(after=parents).enqueue().id)
    assert re.findall(r"(\S+)  unfinished", shown) == [job.id for job in parents[:2]]
    assert re.search(r"(?m)^ +and 3 more$", shown)


def test_a_long_value_is_cut_except_in_json(app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.list._MAX_VALUE_LENGTH", 50)
    job = app.send("greet", name="x" * 100)
    assert re.search(r"[^x]x{20,50}…", call("jobs", "show", job.id))
    assert call.json("jobs", "show", job.id)["kwargs"] == {"name": "x" * 100}


def test_the_table_of_schedules_names_the_option_for_its_next_page(
    app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.cli.commands.schedules._TABLE_LIMIT", 2)
    poll = app.task(name="poll")(lambda: None)
    for number in range(4):
        poll.save_schedule(Every("1h", name=f"feed {number}"))
    first = call.result("schedules")
    second = call.result("schedules", *shlex.split(first.stderr.partition("there are more: add ")[2]))
    assert [re.findall(r"feed (\d)", page.stdout) for page in (first, second)] == [["0", "1"], ["2", "3"]]
    assert (second.stderr, len(call.json("schedules")["schedules"])) == ("", 4)


def test_a_confirmation_sums_the_rarer_errors(app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.failures._MAX_SUMMED", 1)

    @app.task(name="charge", max_attempts=1)
    def charge(kind: str) -> None:
        raise type(kind, (Exception,), {})

    charge.enqueue_many([("Common",)] * 3 + [("Usual",)] * 2 + [("Rare",)])
    app.drain()
    asked = call.result("jobs", "retry", "--status", "failed", "--dry-run").output
    assert re.search(r"3 jobs of charge .*Common.*\n3 jobs with 2 other errors\n", asked), asked


def test_an_ambiguous_end_of_an_id_counts_all_its_jobs(app: Rota, call: Call) -> None:
    app.store.insert([NewJob(f"01900000-0000-7000-8000-{number:04}abcdef12", "greet", "default", "{}") for number in range(6)])
    output = call.result("jobs", "show", "abcdef12").output
    assert ("6 jobs have an id that ends in" in output, output.count("01900000-")) == (True, 5)


def test_log_lines_beyond_the_buffer_are_dropped_and_counted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.output.log_writer._MAX_PENDING", 2)
    monkeypatch.setattr("rota.cli.output.log_writer._FLUSH_TIMEOUT", PATIENCE)
    handler = BackgroundHandler(stream := io.StringIO(), logging.LogRecord.getMessage)
    with handler._writing:  # as while the stream blocks
        for number in range(5):
            handler.handle(logging.makeLogRecord({"msg": f"line {number}"}))
    handler.stop()
    assert re.findall(r"line \d", stream.getvalue()) == ["line 0", "line 1"]
    assert "3 log lines were dropped" in stream.getvalue()


def test_json_lines_with_too_many_different_keys_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.files.json_lines._MAX_KEYS", 2)

    def count(**numbers: int) -> None: ...

    assert read('{"a": 1}\n{"b": 2}\n', count) == [{"a": 1}, {"b": 2}]
    with pytest.raises(ArgumentsError, match="over 2 different keys"):
        read('{"a": 1}\n{"b": 2}\n{"c": 3}\n', count)


def test_a_header_is_found_only_near_the_top_of_a_file(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.files.delimited._HEADER_WITHIN", 3)
    table = "order_id,name,price\n1,Ada,5\n2,Bo,6\n"
    assert [row["order_id"] for row in read("Orders\n" * 2 + table)] == [1, 2]
    with pytest.raises(ArgumentsError, match="order_id"):
        read("Orders\n" * 3 + table)


def test_the_error_of_a_cell_lists_twenty_choices() -> None:
    def paint(shade: int) -> None: ...

    paint.__annotations__["shade"] = Literal[tuple(f"s{number}" for number in range(21))]
    [error] = read("shade\nblue\n", paint)
    assert "s18, s19, …" in error


def test_a_job_lists_its_first_warnings_and_json_has_all(app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.list.MAX_WARNINGS", 2)
    job = app.task(name="odd")(lambda: [warn(attempt_of(current_job()), f"oddity {n}") for n in range(5)]).enqueue()
    app.drain()
    shown = call("jobs", "show", job.id)
    assert (re.findall(r"warning +.*oddity (\d)", shown), "and 3 more: see --json" in shown) == (["0", "1"], True)
    assert len(call.json("jobs", "show", job.id)["warnings"]) == 5


def test_a_change_by_search_shows_its_first_jobs_and_reaches_all(
    app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.bulk._SHOWN", 2)
    questions: list[str] = []
    monkeypatch.setattr("rota.cli.commands.jobs.bulk.confirm", questions.append)
    jobs = [app.send("greet", name="Ada") for _ in range(3)]
    result = call.result("jobs", "cancel", "--status", "queued", "--search", "ada")
    assert (result.stderr.count("  queued  greet  "), "Cancel 3 jobs" in questions[0]) == (2, True)
    assert [job.refresh().status for job in jobs] == ["cancelled"] * 3


def test_the_error_of_a_package_without_an_app_lists_eight_modules(tmp_path: Path) -> None:
    package = ModuleType("shop")
    package.__path__ = [str(tmp_path)]
    for name in "abcdefghi":
        (tmp_path / f"{name}.py").touch()
    assert _describe_apps(package).endswith("shop.g, shop.h")
