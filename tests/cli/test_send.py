"""`rota send`."""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from cli.conftest import Call, environment, run
from rota import Rota
from rota.cli.group import rota
from rota.cli.loader.options import Target
from support.workers import eventually, working

pytestmark = pytest.mark.slow


def sent(call: Call, *args: str) -> dict[str, Any]:
    job: dict[str, Any] = call.json("send", *args)
    return job


def test_the_id_is_printed(call: Call) -> None:
    id = call("send", "shop.greet").strip()
    assert call.json("jobs", "show", id)["task"] == "shop.greet"


@pytest.mark.parametrize(
    ("written", "value"),
    [
        ("42", 42),
        ("Ada", "Ada"),
        ('"42"', "42"),
        ("1.5", 1.5),
        ("true", True),
        ("null", None),
        ("[1, 2]", [1, 2]),
        ('{"a": 1}', {"a": 1}),
        ("NaN", "NaN"),
        ("Infinity", "Infinity"),
        ("", ""),
        ("é", "é"),
        ("{broken", "{broken"),
    ],
)
def test_an_argument_is_json_where_it_is_json_and_else_text(call: Call, written: str, value: object) -> None:
    assert sent(call, "shop.greet", written)["args"] == [value]


def test_arguments_that_begin_with_a_dash_follow_a_double_dash(call: Call) -> None:
    id = call("send", "shop.greet", "--queue", "mail", "--", "-5", "--x").strip()
    assert call.json("jobs", "show", id)["args"] == [-5, "--x"]
    call("send", "shop.greet", "--nonsense", status=2)


def test_arguments_can_be_given_as_json(call: Call) -> None:
    job = sent(call, "shop.greet", "--json-args", '[1, "x"]', "--kwargs", '{"name": "Ada"}')
    assert (job["args"], job["kwargs"]) == ([1, "x"], {"name": "Ada"})


@pytest.mark.parametrize(
    "args",
    [
        ("--json-args", "{}"),
        ("--json-args", "["),
        ("--kwargs", "[]"),
        ("--kwargs", "{"),
        ("--kwargs", '{"a": 1, "a": 2}'),
        ("--json-args", "[1e999]"),
        ("--json-args", "[]", "more"),
        ("--run-at", "2030-01-31T09:00"),
        ("--run-at", "tomorrow"),
        ("--delay", "soon"),
        ("--max-attempts", "0"),
        ("--priority", "high"),
    ],
)
def test_send_reports_invalid_arguments_as_a_usage_error(call: Call, args: tuple[str, ...]) -> None:
    call("send", "shop.greet", *args, status=2)
    assert call.json("jobs")["jobs"] == []


def test_options_are_applied_to_the_job(call: Call) -> None:
    job = sent(
        call, "shop.greet", "--queue", "mail", "--priority", "-7", "--max-attempts", "2", "--run-at", "2040-01-31T09:00+01:00"
    )
    assert (job["queue"], job["priority"], job["max_attempts"], job["status"]) == ("mail", -7, 2, "scheduled")
    assert datetime.fromisoformat(job["run_at"]) == datetime.fromisoformat("2040-01-31T08:00+00:00")


def test_both_delay_and_time_are_refused(call: Call) -> None:
    call("send", "shop.greet", "--delay", "5m", "--run-at", "2040-01-31T09:00Z", status=1)


def test_a_duplicate_unique_key_is_reported(call: Call) -> None:
    first = sent(call, "shop.greet", "--key", "one", "--delay", "1h")
    again = call.result("send", "shop.greet", "--key", "one", "--json")
    assert first["existed"] is False
    assert first["id"] in again.stdout
    assert '"existed": true' in again.stdout
    assert "none was added" in again.stderr
    assert "the job will wait" not in again.stderr


def test_with_the_app_arguments_are_checked(folder: Path) -> None:
    env = environment(ROTA_URL="sqlite:///jobs.db", ROTA_APP="shop:app")
    refused = run("send", "shop.greet", "1", "2", cwd=folder, env=env)
    assert (refused.returncode, refused.stderr.count("\n")) == (1, 1)
    assert "greet(name)" in refused.stderr
    assert run("send", "shop.greet", "Ada", cwd=folder, env=env).returncode == 0
    meant = run("send", "shop.gret", "Ada", cwd=folder, env=env)
    assert "did you mean shop.greet?" in meant.stderr


@dataclass
class Address:
    floor: int = 0


@pytest.mark.parametrize("more", [(), ("--from", "-")])
def test_an_unknown_field_is_refused(tmp_path: Path, more: tuple[str, ...]) -> None:
    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app:

        @app.task(name="ship")
        def ship(to: Address, copies: int = 1) -> None: ...

        command = ["send", "ship", "--kwargs", '{"to": {"flor": 3}}', *more]
        result = CliRunner().invoke(rota, command, input="copies\n2\n", obj=Target(loader=lambda: app))
        assert (result.exit_code, "has no field 'flor'" in result.stderr) == (1, True)


def test_a_job_is_not_sent_to_a_store_that_ends_with_the_command(folder: Path) -> None:
    (folder / "gone.py").write_text("from rota import Rota\napp = Rota('memory://')\n")
    for target in (["--url", "memory://"], ["--app", "gone:app"]):
        refused = run("send", "shop.greet", *target, cwd=folder)
        assert refused.returncode == 2
        assert "memory:// would be lost" in refused.stderr


def test_an_incomplete_datetime_is_refused_with_an_example(folder: Path) -> None:
    (folder / "late.py").write_text(
        "from datetime import datetime\nfrom rota import Rota\napp = Rota()\n@app.task\ndef remind(at: datetime) -> None: ...\n"
    )
    env = environment(ROTA_URL=f"sqlite:///{folder / 'jobs.db'}")
    refused = run("send", "late.remind", "2030-01-01T00:00Z", "--app", "late:app", cwd=folder, env=env)
    assert refused.returncode == 1
    assert "which is written 2030-01-31T09:00:00+01:00" in refused.stderr


def test_numbers_keep_their_digits_without_the_app(call: Call) -> None:
    id = call("send", "shop.pay", "19.90", "--kwargs", '{"rate": [1.000000000000000001]}').strip()
    with Rota() as app:
        assert app.get(id).row.args == '{"*":[19.90],"rate":[1.000000000000000001]}'


def test_arguments_are_read_as_their_parameters_are_annotated(folder: Path) -> None:
    (folder / "till.py").write_text(
        "from decimal import Decimal\nfrom rota import Rota\napp = Rota('sqlite:///jobs.db')\n@app.task\n"
        "def pay(amount: Decimal, rate: float, note: str | None, *codes: str, fees: list[Decimal]) -> None: ...\n"
    )
    typed = ("19.90", "0.50", "null", "1.10", "true", '"7"', "--kwargs", '{"fees": [12345678901234567.89]}')
    job = json.loads(run("send", "--app", "till:app", "--json", "till.pay", *typed, cwd=folder).stdout)
    assert (job["args"], job["kwargs"]) == (["19.90", 0.5, None, "1.10", "true", "7"], {"fees": ["12345678901234567.89"]})


def test_python_spellings_are_read_by_annotation(folder: Path) -> None:
    (folder / "till.py").write_text(
        "from rota import Rota\napp = Rota('sqlite:///jobs.db')\n@app.task\n"
        "def pay(urgent: bool, gift: bool, tip: int | None, word: str | bool, *notes: str, code: str = '') -> None: ...\n"
    )
    done = run("send", "--app", "till:app", "--json", "till.pay", "True", "0", "None", "no", "a=b", cwd=folder)
    assert json.loads(done.stdout)["args"] == [True, False, None, "no", "a=b"]


def test_a_tasks_own_debounce_replaces_the_waiting_job(call: Call, url: str) -> None:
    with Rota(url) as app:
        reindex = app.task(name="reindex", key="all", replace=True, delay="1h")(lambda version: None)
        job = reindex.enqueue(1)
        with working(app):  # which stores the task's options
            eventually(lambda: app.store.declared("reindex"))
        call("send", "reindex", "--kwargs", '{"version": 2}')
        assert job.refresh().row.args == '{"version":2}'
