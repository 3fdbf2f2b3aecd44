"""What the commands print when data exceeds their limits."""

from __future__ import annotations

import io
import json
import logging
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from random import Random
from tempfile import SpooledTemporaryFile
from types import ModuleType
from typing import Any, Literal

import pytest

from cli.conftest import Call
from cli.test_alerts import Webhook, hook, watcher
from cli.test_rehearse import code, fill
from cli.test_rows import read
from rota import Every, Rota, current_job
from rota._utils.clock import SECOND
from rota.admin.health.problems.kinds import Problem, ProblemKind
from rota.admin.schedules import _next_runs, stored_samples
from rota.cli.backfill.source import Source
from rota.cli.commands.top.render import _allocate_rows
from rota.cli.commands.top.snapshot import take_snapshot
from rota.cli.demo.run import Frame
from rota.cli.demo.sample_history import _histogram
from rota.cli.demo.screen import TerminalDisplay
from rota.cli.demo.workers import WorkerProcess
from rota.cli.loader.find_app import _describe_apps
from rota.cli.loader.imports import AppNotFound, _module_of_file
from rota.cli.output.humanize import short_id
from rota.cli.output.log_writer import BackgroundHandler
from rota.cli.output.progress import _PlainProgress
from rota.cli.output.tables import _minimum, name_column
from rota.errors import ArgumentsError
from rota.files import ReadOptions
from rota.model import NewJob, State
from rota.tasks.current_job import attempt_of
from support.apps import Clock
from support.patience import PATIENCE

__all__ = ["code", "hook"]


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
    job = app.task(name="odd")(lambda: [attempt_of(current_job()).warn(f"oddity {n}") for n in range(5)]).enqueue()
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


def test_a_schedule_has_its_next_five_runs(app: Rota) -> None:
    app.task(name="poll")(lambda: None).save_schedule(Every("1h"))
    [schedule] = stored_samples(app.store)
    first = schedule.state.next_at
    assert _next_runs(schedule.state) == [first + hours * 3_600 * SECOND for hours in range(5)]


@pytest.mark.parametrize(("length", "rows"), [(30, 2), (200, 1)])
def test_a_backfill_of_large_rows_has_fewer_in_a_transaction(
    app: Rota, monkeypatch: pytest.MonkeyPatch, length: int, rows: int
) -> None:
    monkeypatch.setattr("rota.cli.backfill.source._CHUNK_SIZE", 100)

    @app.task
    def greet(name: str) -> None: ...

    source = Source(io.BytesIO(f"name\nAda\n{'x' * length}\nBo\n".encode()), ReadOptions(), greet.using(), {})
    source.check()
    assert (source.total, source.chunk) == (3, rows)


def test_the_api_refuses_a_short_token(call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.commands.api.load_app", lambda _: Rota("memory://"))  # refused next, so nothing is served
    for length, error in ((15, "16 or more random characters"), (16, "use a persistent store")):
        monkeypatch.setenv("ROTA_API_TOKEN", f" {'t' * length} ")
        assert error in call.result("api").stderr


def test_a_value_that_is_too_long_to_read_is_shown_without_its_secret(
    app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.list._MAX_READ", 60)
    shown = call("jobs", "show", app.send("login", password="hunter2", note="x" * 100, last="unread").id)
    assert ("login" in shown, "hunter2" in shown, "unread" in shown) == (True, False, False)


def test_a_rehearsal_reports_all_jobs_from_a_file_when_they_outgrow_the_memory(
    url: str, call: Call, code: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.rehearse._SPOOL_SIZE", 10)
    files: list[Any] = []
    monkeypatch.setattr(
        "rota.cli.commands.jobs.rehearse.SpooledTemporaryFile",
        lambda *args, **options: files.append(SpooledTemporaryFile(*args, **options)) or files[0],  # noqa: SIM115
    )
    ids = fill(url)
    report = call(*code(url, "Grüezi"), "--json", status=1)
    assert ([id in report for id in ids], json.loads(report)["fails"], files[0]._rolled) == ([True, True, False], 2, True)


def test_a_rehearsal_sums_the_jobs_of_its_later_reasons(app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.rehearse._MAX_REASONS", 1)
    monkeypatch.setattr("rota.cli.commands.jobs.rehearse.load_app", lambda _: app)

    @app.task(name="greet")
    def greet(a: int = 0, b: int = 0, c: int = 0) -> None: ...

    for name in "cbcac":
        app.send("greet", **{name: "text"})
    report = call.result("jobs", "rehearse").stdout
    assert re.findall(r"greet: (\d) jobs.*\n  (for other reasons)?", report) == [("3", ""), ("2", "for other reasons")]


def test_a_file_with_one_column_may_have_three_lines_of_title() -> None:
    def greet(name: str) -> None: ...

    assert read("Guests\n" * 3 + "name\nAda\n", greet) == [{"name": "Ada"}]
    with pytest.raises(ArgumentsError, match="line 1 may be a row, but is above the header on line 5"):
        read("Guests\n" * 4 + "name\nAda\n", greet)


def test_a_long_row_is_read_whole_although_the_search_for_the_header_cuts_it() -> None:
    def note(text: str, number: int) -> None: ...

    assert read(f'text,number\n"{"x" * 100_001}",1\n', note) == [{"text": "x" * 100_001, "number": 1}]


def test_a_confirmation_shows_the_start_of_long_arguments(app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.commands.jobs.bulk.confirm", lambda _: None)
    app.send("greet", name="Ada" + "x" * 200)
    shown = call.result("jobs", "cancel", "--status", "queued", "--search", "ada").stderr
    assert [len(each) for each in re.findall("  queued  greet  (.*)", shown)] == [100]


def test_a_confirmation_shows_the_start_of_a_long_error(app: Rota, call: Call) -> None:
    @app.task(name="charge", max_attempts=1)
    def charge() -> None:
        raise ValueError("no way " * 50)

    charge.enqueue()
    app.drain()
    asked = call.result("jobs", "retry", "--status", "failed", "--dry-run").output
    assert re.findall(r"--error-group \w+\): (.*)", asked) == [f"ValueError: {'no way ' * 50}"[:200]]


def test_the_error_of_a_directory_lists_five_files(tmp_path: Path) -> None:
    (folder := tmp_path / "shop").mkdir()
    for name in "fedcba":
        (folder / f"{name}.py").touch()
    with pytest.raises(AppNotFound, match=r"it has a.py, b.py, c.py, d.py, e.py\)"):
        _module_of_file("shop/", tmp_path, "shop/")


@pytest.mark.parametrize(("width", "header"), [(77, "queue status jobs"), (78, "queue scheduled queued")])
def test_a_narrow_terminal_gets_a_row_for_each_queue_and_status(
    app: Rota, call: Call, monkeypatch: pytest.MonkeyPatch, width: int, header: str
) -> None:
    monkeypatch.setattr("rota.cli.commands.stats.screen_width", lambda: width)
    app.send("greet")
    assert header in " ".join(call("stats").lower().split())


@pytest.mark.parametrize(("width", "shown"), [(99, "end"), (100, "start-end")])
def test_a_narrow_terminal_gets_the_end_of_an_id(monkeypatch: pytest.MonkeyPatch, width: int, shown: str) -> None:
    monkeypatch.setattr("rota.cli.output.humanize.screen_width", lambda: width)
    assert short_id("start-end") == shown


def test_a_column_keeps_the_name_of_a_function_unless_that_is_very_long() -> None:
    assert [_minimum(name_column("task"), [f"shop.{'f' * length}"]) for length in (24, 25, 60)] == [25, 26, 26]


def test_top_drops_a_section_that_would_get_fewer_than_three_rows() -> None:
    assert [_allocate_rows([60, 60], height) for height in (10, 9)] == [[3, 3], [7]]


def test_top_reads_the_latest_failures(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.commands.top.snapshot._FAILURES", 2)
    with Rota("memory://", clock=(clock := Clock())) as clocked:
        broken = clocked.task(name="broken", max_attempts=1)(lambda: 1 / 0)
        ids = []
        for _ in range(3):
            ids.append(broken.enqueue().id)
            clocked.drain()
            clock.forward(1)
        assert [job.id for job in take_snapshot(clocked, 60).failures] == [ids[2], ids[1]]


def test_progress_without_a_terminal_is_ten_lines(capsys: pytest.CaptureFixture[str]) -> None:
    show = _PlainProgress()
    for jobs in range(31):
        show("copied", jobs, 30)
    assert capsys.readouterr().err.splitlines() == [f"copied: {jobs} of 30 jobs" for jobs in range(3, 31, 3)]


def test_the_history_of_the_demo_has_a_run_time_for_each_job_beyond_its_samples() -> None:
    assert [_histogram(Random(0), count, 1).count for count in (39, 40, 95)] == [39, 40, 95]


def demo_screen(**fields: Any) -> str:
    """Return what the demo shows of a frame with these fields, on a large terminal."""
    display = TerminalDisplay()
    display._console.size = (120, 60)
    empty = {"reports": [], "workers": [], "changed": [], "logs": []}
    display.show(Frame(elapsed=1, states=dict.fromkeys(State, 1), done=1, total=2, retries=0, **empty | fields))
    with display._console.capture() as shown:
        display._console.print(display._live.renderable)
    return shown.get()


def test_the_demo_shows_its_latest_events(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.demo.screen._MAX_EVENTS", 2)
    logs = [{"event": "failed", "task": task, "reason": "no"} for task in "abc"]
    assert re.findall(r"(\w) failed for good", demo_screen(logs=logs)) == ["b", "c"]


def test_the_demo_shows_the_reports_that_fit_below_its_workers() -> None:
    workers = [WorkerProcess(f"w{number}", (), died_at=0) for number in range(3)]
    shown = demo_screen(workers=workers, reports=[(f"r{number}", 0.5) for number in range(6)])
    assert re.findall(r"\b[wr]\d\b", shown) == ["w0", "w1", "w2", "r0", "r1", "r2", "r3"]


@pytest.mark.filterwarnings("ignore:.imghdr. is deprecated")  # Apprise imports it
def test_many_problems_are_sent_in_several_messages(
    app: Rota, hook: Webhook, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.admin.health.alerts.watcher._MAX_LISTED", 2)
    app.send("part")  # an empty Redis database counts as a missing store
    problems = [Problem(ProblemKind.FAILING, f"t{number} fails", task=f"t{number}") for number in range(3)]
    watcher(app, lambda _: problems, hook, tmp_path / "state", paths="a").run_round()
    assert [re.findall(r"t(\d) fails", each["message"]) for each in hook.at("/a")] == [["0", "1"], ["2"]]
