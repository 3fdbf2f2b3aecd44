"""`rota send --from`, and `rota jobs --csv`."""

from __future__ import annotations

import csv
import io
import json
import re
import signal
import tracemalloc
from collections.abc import Iterator
from datetime import date
from pathlib import Path
from shutil import copyfile
from typing import Any

import pytest
from click.testing import CliRunner, Result

from cli.conftest import Call, environment, run
from rota import Abandon, Limit, Rota
from rota.cli.backfill.outcomes import Outcomes
from rota.cli.group import rota
from rota.cli.loader.options import Target
from rota.model import Transition

STOPPING = """
import itertools, os
from rota import Rota

app, calls = Rota(), itertools.count()

def tenant(n):
    if next(calls) == 1500 + 1200:  # the second pass is in its second chunk
        os.kill(os.getpid(), int(os.environ.get("SIGNAL", 0)))
    return "all"

@app.task(name="count", fair=tenant)
def count(n: int) -> None: ...
"""


def make_app(url: str, **options: Any) -> Rota:
    app = Rota(url, max_payload=2_000, **options)

    @app.task(name="count")
    def count(n: int, note: str = "") -> None: ...

    @app.task(name="share", concurrency=Limit(1, key=lambda n: 10 // n))
    def share(n: int, note: str = "") -> None: ...

    @app.task(name="check", keep_result=True)
    def check(n: int, status: str, password: str) -> str:
        if n == 0:
            raise Abandon("zero")
        return f"={n}"

    @app.task(name="text", keep_result=True)
    def text(phone: str, amount: float = 0, status: str | None = "new", **more: str) -> float:
        return float(phone) if phone == "nan" else amount

    @app.task(name="bill")
    def bill(due: date | None = None, price: int | float = 0, paid: date | None = None, tax: float = 0) -> None: ...

    for name, replace in (("unique", False), ("debounced", True)):

        @app.task(name=name, key=lambda document: f"document:{document}", replace=replace, keep_result=True)
        def index(document: int, version: int) -> int:
            return version

    return app


@pytest.fixture
def app(tmp_path: Path, sqlite_tables: Path) -> Iterator[Rota]:
    with make_app(f"sqlite:///{copyfile(sqlite_tables, tmp_path / 'jobs.db')}") as app:
        yield app


def send(app: Rota, rows: str | bytes, *args: str, status: int = 0, **options: Any) -> Result:
    target = Target(loader=lambda: make_app(app.url, **options))
    source = [] if "--from" in args else ["--from", "-"]
    result = CliRunner().invoke(rota, ["send", *source, *args], input=rows, obj=target)
    assert result.exit_code == status, f"{result.output}\n{result.exception!r}"
    return result


def numbers(count: int) -> str:
    return "n\n" + "".join(f"{n}\n" for n in range(count))


def stored(app: Rota) -> list[int]:
    return sorted(json.loads(job.row.args)["n"] for job in app.jobs(limit=10_000))


def token(stderr: str) -> str:
    return str(re.findall(r"--resume (\S+)", stderr)[-1])


def test_options_and_constants_apply_to_every_row(app: Rota) -> None:
    assert send(app, numbers(3), "count", "--dry-run").stdout == "checked 3 rows: would enqueue 3 jobs of count\n"
    result = send(app, "note\na\nb\n", "count", "--queue", "bulk", "--kwargs", '{"n": 7}')
    assert result.stdout == "enqueued 2 jobs of count\n"
    assert [(job.queue, job.to_dict()["kwargs"]) for job in app.jobs()] == [("bulk", {"n": 7, "note": x}) for x in "ba"]
    assert "--kwargs" in send(app, numbers(1), "count", "--kwargs", '{"n": 7}', status=1).stderr
    assert "the app has no task 'cuont'" in send(app, numbers(1), "cuont", status=2).stderr
    assert "--key describes a single job" in send(app, numbers(1), "count", "--key", "k", status=2).stderr


def test_a_bad_value_size_or_limit_key_enqueues_nothing(app: Rota) -> None:
    rows = "n,note\n" + "1,a\n" * 1_100 + f"x,a\n1,{'a' * 3_000}\n0,a\n"
    errors = send(app, rows, "share", status=1).stderr
    assert re.findall(r"(?m)^line (\d+)", errors) == ["1102", "1103", "1104"]
    assert "3 bad rows of 1103" in errors
    assert stored(app) == []


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
@pytest.mark.slow
def test_resuming_neither_doubles_nor_skips(url: str, tmp_path: Path, number: int) -> None:
    (tmp_path / "stopping.py").write_text(STOPPING)
    (tmp_path / "rows.csv").write_text(numbers(1_500))
    command = ("send", "--app", "stopping:app", "count", "--from", "rows.csv")
    stopped = run(*command, cwd=tmp_path, env=environment(ROTA_URL=url, SIGNAL=str(int(number))))
    assert token(stopped.stderr).endswith(":0+" if number == signal.SIGKILL else ":1000")
    with Rota(url) as app:
        # Only the last job shows how far the run got.
        earlier = [job.id for job in app.jobs(limit=1_000)][1:]
        app.store.change(Transition.DELETE, earlier)
        resumed = run(*command, "--resume", token(stopped.stderr), cwd=tmp_path, env=environment(ROTA_URL=url))
        assert resumed.stdout == "enqueued 500 jobs of count; 1000 were enqueued before\n", resumed.stderr
        assert stored(app) == list(range(999, 1_500))


def test_resuming_after_an_error_that_follows_a_commit_skips_the_stored_rows(app: Rota) -> None:
    def failing() -> Rota:
        made = make_app(app.url)

        @made.on_enqueue
        def interrupt(call: object) -> Iterator[None]:
            yield
            raise KeyboardInterrupt

        return made

    result = CliRunner().invoke(rota, ["send", "count", "--from", "-"], input=numbers(1_200), obj=Target(loader=failing))
    assert "at least 0 of 1200" in result.stderr
    assert len(stored(app)) == 1_000
    resume = ("count", "--resume", token(result.stderr))
    assert "other rows" in send(app, numbers(1_201), *resume, status=2).stderr
    assert "at least the first 1000" in send(app, numbers(1_200), *resume, status=1, keep_succeeded=0).stderr
    send(app, numbers(1_200), *resume)
    assert stored(app) == list(range(1_200))


def test_wait_writes_each_row_with_its_outcome(app: Rota) -> None:
    rows = "n,status,password\n-5,@home,hunter2\n0,-1+1,hunter2\n"
    wait = ("check", "--wait", "--resume", token(send(app, rows, "check").stderr))
    app.drain()
    second, first = (job.id for job in app.jobs())
    assert list(csv.reader(io.StringIO(send(app, rows, *wait, status=1).stdout))) == [
        ["n", "status", "password", "rota_status", "result", "error", "job_id"],
        ["-5", "'@home", "[redacted]", "succeeded", "'=-5", "", first],
        ["0", "'-1+1", "[redacted]", "failed", "", app.get(second).reason, second],
    ]
    line = json.loads(send(app, rows, *wait, "--json", status=1).stdout.splitlines()[0])
    row = {"n": "-5", "status": "@home", "password": "[redacted]"}
    assert line == {"line": 2, "row": row, "status": "succeeded", "result": "=-5", "error": None, "job_id": first}
    listed = list(csv.DictReader(io.StringIO(Call()("jobs", "--csv", "--url", app.url))))
    assert [(each["id"], each["result"]) for each in listed] == [(second, ""), (first, "'=-5")]
    assert "hunter2" not in str(listed)
    assert len(Call().json("audit", "--url", app.url)["changes"]) == 1


def test_wait_hides_the_password_of_a_url_in_a_row(app: Rota) -> None:
    rows = "n,status,password\n1,postgres://ada:hunter2@db/shop?page_token=a,x\n"
    wait = ("check", "--wait", "--resume", token(send(app, rows, "check").stderr))
    app.drain()
    assert "postgres://ada:[redacted]@db/shop?page_token=a" in send(app, rows, *wait).stdout
    assert (
        json.loads(send(app, rows, *wait, "--json").stdout)["row"]["status"] == "postgres://ada:[redacted]@db/shop?page_token=a"
    )
    assert "ada:hunter2@" in send(app, rows, *wait, "--show-secrets").stdout


@pytest.mark.slow
def test_memory_does_not_grow_with_the_rows(app: Rota, tmp_path: Path) -> None:
    def peak(count: int) -> int:
        (tmp_path / "rows.csv").write_text("n,note\n" + f"1,{'a' * 1_500}\n" * count)
        tracemalloc.start()
        try:
            send(app, "", "count", "--from", str(tmp_path / "rows.csv"))
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    small = peak(2_000)
    assert peak(5_000) < small + 2_500_000  # the further rows have 4.5 MB


def test_an_ambiguous_argument_is_refused_and_its_remedy_works(app: Rota) -> None:
    def send(*args: str) -> Result:
        return CliRunner().invoke(rota, ["send", "greet", *args], obj=Target(loader=lambda: app))

    app.task(name="greet")(lambda name: None)
    for text, remedy in (("-", "--from -"), ("@rows.jsonl", "--from rows.jsonl"), ("name=Ada", "--kwargs")):
        refused = send(text)
        assert (refused.exit_code, remedy in refused.stderr) == (2, True)
        assert send("--json-args", json.dumps([text])).exit_code == 0
    assert "looks like a Unix time" in send("Ada", "--delay", "1900000000").stderr
    assert send("Ada", "--delay", "20000d").exit_code == 0


def test_from_needs_the_app_and_dry_run_needs_from(app: Rota) -> None:
    assert "--app" in Call().result("send", "--url", app.url, "count", "--from", "-").stderr
    assert "add --from" in Call().result("send", "--url", app.url, "count", "--dry-run").stderr


def test_a_mistyped_token_is_refused(app: Rota) -> None:
    assert "is not a token" in send(app, numbers(1), "count", "--resume", "12", status=2).output


def test_wait_reports_a_deleted_job_as_unknown(app: Rota) -> None:
    token = re.findall(r"--resume (\S+):0\+", send(app, numbers(1), "count").stderr)[0]
    app.jobs()[0].delete()
    result = send(app, numbers(1), "count", "--wait", "--resume", f"{token}:1", status=1)
    assert ([row["status"] for row in csv.DictReader(io.StringIO(result.stdout))], app.jobs()) == (["unknown"], [])


def test_wait_pairs_rows_and_outcomes_beyond_the_first_read(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.cli.backfill.source._CHUNK_ROWS", 3)
    monkeypatch.setattr("rota.cli.backfill.outcomes._MAX_READ", 2)
    rows = "n,status,password\n" + "".join(f"{n},a,b\n" for n in (1, 0, 3, 4, 5))
    resume = token(send(app, rows, "check").stderr)
    app.drain()
    result = send(app, rows, "check", "--wait", "--resume", resume, status=1)
    outcomes = [(row["n"], row["result"]) for row in csv.DictReader(io.StringIO(result.stdout))]
    assert outcomes == [("1", "'=1"), ("0", ""), ("3", "'=3"), ("4", "'=4"), ("5", "'=5")]
    assert "4 succeeded, 1 failed" in result.stderr


@pytest.mark.parametrize("done", [2, 4, 6])
def test_resuming_finds_the_last_job_any_number_of_chunks_from_the_end(
    app: Rota, monkeypatch: pytest.MonkeyPatch, done: int
) -> None:
    monkeypatch.setattr("rota.cli.backfill.source._CHUNK_ROWS", 2)
    resume = token(send(app, numbers(7), "count").stderr)
    app.store.change(Transition.DELETE, [job.id for job in app.jobs() if json.loads(job.row.args)["n"] != done - 1])
    send(app, numbers(7), "count", "--resume", resume)
    assert stored(app) == list(range(done - 1, 7))


def test_ten_bad_rows_are_shown_and_all_are_counted(app: Rota) -> None:
    errors = send(app, "n\n1\n" + "x\n" * 12 + "2\n", "count", status=1).stderr
    assert re.findall(r"(?m)^line (\d+)", errors) == [str(line) for line in range(3, 13)]
    assert ("12 bad rows of 14 (the first 10 are shown)" in errors, stored(app)) == (True, [])


def outcomes_of(app: Rota, rows: str, task: str, *options: str, status: int = 0) -> str:
    resume = token(send(app, rows, task, *options).stderr)
    app.drain()
    return send(app, rows, task, *options, "--wait", "--resume", resume, status=status).stdout


def arguments(app: Rota) -> list[list[object]]:
    return [list(job.to_dict()["kwargs"].values()) for job in app.jobs()][::-1]


def test_each_column_settles_its_own_dates_and_numbers(app: Rota) -> None:
    rows = "due;price;paid;tax\n03/02/2027;1.234;03/02/2027;1.234\n15/01/2027;19,5;01/15/2027;0.5\n"
    errors = send(app, rows + "16/01/2027;2,5;01/16/2027;1.5\n", "bill").stderr
    assert arguments(app)[:2] == [["2027-02-03", 1234, "2027-03-02", 1.234], ["2027-01-15", 19.5, "2027-01-15", 0.5]]
    assert errors.count("column 'due' is read with the day first, as '15/01/2027' in line 3 shows") == 1


@pytest.mark.parametrize(
    ("rows", "options"),
    [
        ("due\n03/02/2027\n15/01/2027\n03/28/2027\n", []),
        ("due\n03/02/2027\n15.01.2027\n16.01.2027\n17/01/2027\n2027-01-15\n15 Jan 2027\n", []),
        ("due,paid\n03/02/2027,15/01/2027\n03/02/2027,16/01/2027\n", []),
        ("due\n03/02/2027\n15/01/2027\n16/01/2027\n", ["--date-format", "mdy"]),
        ("price;tax\n1,234;1\n1,5;1\n1.5;1\n", []),
        ('price,tax\n"1,234",1.234\n"1,5",1\n"2,5",1\n', []),
        ('[{"price": "1,234"}, {"price": 1.5}, {"price": 2.5}]', []),
    ],
)
def test_a_column_that_its_rows_do_not_settle_is_refused(app: Rota, rows: str, options: list[str]) -> None:
    errors = send(app, rows, "bill", *options, status=1).stderr
    assert ("is not a date in the order mdy" if options else "is ambiguous") in errors


def test_one_value_does_not_settle_a_column_even_if_it_is_repeated(app: Rota) -> None:
    errors = send(app, "due,tax\n01/02/2027,1.250\n" + '13/02/2027,"2,5"\n' * 2, "bill", status=1).stderr
    assert re.search(r"'13/02/2027' in line 3 suggests a column with the day first, .* pass --date-format dmy", errors)
    assert re.search(r"'2,5' in line 3 suggests a column with a decimal comma, .* pass --decimal-mark comma", errors)
    assert app.jobs() == []


def test_the_rows_that_disagree_are_named(app: Rota) -> None:
    errors = send(app, "due\n03/02/2027\n15/01/2027\n03/28/2027\n", "bill", status=1).stderr
    assert re.search("'15/01/2027' in line 3 .* the day first, but '03/28/2027' in line 4 .* the month first", errors)


def test_a_file_that_needs_no_convention_gets_none(app: Rota) -> None:
    assert "is read with" not in send(app, "due,price\n15/01/2027,1.000\n03/28/2027,2.5\n", "bill").stderr
    assert repr(arguments(app)) == repr([["2027-01-15", 1.0], ["2027-03-28", 2.5]])


def test_outcomes_keep_a_convention_without_the_row_that_proved_it(app: Rota) -> None:
    header, first, second, *_ = outcomes_of(app, "price;tax\n1.234;1\n1;1.234\n1,5;1.5\n2,5;2.5\n", "bill").splitlines()
    assert "first read with --decimal-mark comma" in send(app, f"{header}\n{first}", "bill", status=1).stderr
    assert "original file" in send(app, f"{header}\n{second}", "bill", "--decimal-mark", "comma", status=1).stderr
    send(app, f"{header}\n{first}", "bill", "--decimal-mark", "comma")
    assert arguments(app)[-1] == [1234, 1]


def test_outcomes_that_are_sent_again_give_the_same_arguments(app: Rota) -> None:
    first = outcomes_of(app, "phone,@home\n+4915,-1+1\n'+4915,'tis\n''=1,-5\n", "text")
    second = outcomes_of(app, first, "text")
    calls = [job.row.args for job in app.jobs()]
    assert (len(calls), calls[:3]) == (6, calls[3:])
    assert first.splitlines()[0] == second.splitlines()[0] == "phone,'@home,rota_status,result,error,job_id"


def test_outcomes_that_would_give_other_arguments_are_refused(app: Rota) -> None:
    secret = outcomes_of(app, "n,status,password\n1,a,hunter2\n", "check")
    nested = outcomes_of(app, 'phone,login\n1,"{""token"": ""a""}"\n', "text")
    null = outcomes_of(app, '{"phone": "1", "status": null}\n{"phone": "2", "amount": 2}', "text")
    comma = outcomes_of(app, "phone;amount\n1;1.234\n", "text", "--decimal-mark", "comma")
    for rows, task, words in (
        (secret, "check", "redacted"),
        ("n,status,password\n1,a,[redacted]\n", "check", "redacted"),
        ('{"n": 1, "status": "a", "password": "[redacted]"}', "check", "redacted"),
        (nested, "text", "redacted"),
        (null, "text", "1 bad row of 2"),
        (comma, "text", "first read with --decimal-mark comma"),
    ):
        assert words in send(app, rows, task, status=1).stderr
    listing = Call()("jobs", "--csv", "--url", app.url)
    assert "rota jobs retry" in send(app, listing, "text", "--rename-column", "id=phone", status=1).stderr
    assert len(app.jobs()) == 5
    send(app, comma, "text", "--decimal-mark", "comma")
    assert app.jobs()[0].to_dict()["kwargs"] == {"phone": "1", "amount": 1234}


@pytest.mark.parametrize(
    ("rows", "options"),
    [
        ("phone\n1\n", ["--kwargs", '{"status": "hunter2"}']),
        ("phone\n1\n", ["--kwargs", '{"other": "hunter2"}', "--decimal-mark", "comma"]),
        ("phone,amount\n1,2\n", ["--ignore-column", "amount"]),
        ("phone,My note\n1,2\n", ["--ignore-column", "My note"]),
        ("phone,status\n1,2\n", ["--rename-column", "phone=status", "--rename-column", "status=phone"]),
    ],
)
def test_outcomes_need_the_options_that_chose_their_arguments(app: Rota, rows: str, options: list[str]) -> None:
    written = outcomes_of(app, rows, "text", *options)
    assert "hunter2" not in written
    assert options[0] in send(app, written, "text", status=1).stderr
    send(app, written, "text", *options)
    first, second = (job.row.args for job in app.jobs())
    assert first == second


def test_outcomes_do_not_record_options_whose_absence_is_an_error(app: Rota) -> None:
    options = ["--rename-column", "number=n", "--ignore-column", "x", "--kwargs", '{"password": "a"}']
    assert "read_with" not in outcomes_of(app, "number,status,x\n1,a,b\n", "check", *options)


@pytest.mark.parametrize("option", [("--quoting", "none"), ("--quoting", "backslash"), ("--encoding", "windows-1252")])
def test_outcomes_are_not_read_in_the_format_of_the_original_file(app: Rota, option: tuple[str, str]) -> None:
    written = outcomes_of(app, 'phone\n5" é\\t\n', "text")
    assert option[0] in send(app, written, "text", *option, status=1).stderr


def test_outcomes_that_another_program_converted_are_read_with_their_encoding(app: Rota) -> None:
    written = outcomes_of(app, "phone\né\n", "text")
    send(app, written.encode("cp1252"), "text", "--encoding", "cp1252")
    first, second = (job.row.args for job in app.jobs())
    assert first == second


def test_an_invalid_byte_after_the_first_chunk_enqueues_nothing(app: Rota) -> None:
    refused = send(app, numbers(3_000).encode() + b"\xe9\n", "count", status=1)
    assert "line 3002 is not UTF-8" in refused.stderr
    assert app.jobs() == []


@pytest.mark.parametrize(("task", "results"), [("unique", ["1", "", "3"]), ("debounced", ["", "2", "3"])])
def test_rows_with_one_key_succeed_only_if_their_arguments_ran(app, monkeypatch, task, results) -> None:
    rows = "document,version\n1,1\n1,2\n2,3\n"
    write = Outcomes.write
    monkeypatch.setattr(Outcomes, "write", lambda self: (app.drain(), write(self))[1])
    sent = send(app, rows, task, "--wait")
    assert f"enqueued 2 jobs of {task}; 1 row {'had the key' if task == 'unique' else 'replaced'}" in sent.stderr
    outcomes = [(row["status"], row["result"]) for row in csv.DictReader(io.StringIO(sent.stdout))]
    assert outcomes == [("succeeded" if result else "duplicate", result) for result in results]
    resumed = send(app, rows, task, "--wait", "--resume", token(sent.stderr), status=1)
    assert [row["result"] for row in csv.DictReader(io.StringIO(resumed.stdout))] == [results[0], "", "3"]
    assert "3 were enqueued before" in resumed.stderr


def test_a_dropped_result_is_no_success(app: Rota) -> None:
    app.tasks["text"]._needs_result = False  # as if only `defaults` had `keep_result`
    dropped, kept = csv.DictReader(io.StringIO(outcomes_of(app, "phone\nnan\n1\n", "text", status=1)))
    assert (dropped["rota_status"], "dropped" in dropped["error"], kept["rota_status"]) == ("no_result", True, "succeeded")
    target = Target(loader=lambda: make_app(app.url))
    assert [CliRunner().invoke(rota, ["jobs", "wait", each["job_id"]], obj=target).exit_code for each in (dropped, kept)] == [
        1,
        0,
    ]


@pytest.mark.parametrize(
    ("text", "error"), [(b"y\n", "no header names a parameter"), (b"\0\n", "a NUL character"), (b"y", "line 1 has over")]
)
def test_a_pipe_is_read_only_up_to_its_first_fault(app: Rota, monkeypatch: pytest.MonkeyPatch, text: bytes, error: str) -> None:
    class Endless(io.BytesIO):
        def read(self, size: int | None = -1) -> bytes:
            assert self.tell() < 200_000
            return super().read(size)

    monkeypatch.setattr("rota.files.text.MAX_LINE", 1_000)
    pipe: Any = Endless(text * 1_000_000)
    assert error in send(app, pipe, "count", status=1).output
