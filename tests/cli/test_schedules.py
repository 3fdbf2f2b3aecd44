"""`rota schedules`."""

from __future__ import annotations

import re
import sys
from datetime import UTC, datetime
from pathlib import Path

import pytest

from rota import Cron, Rota
from rota.model import TaskRow
from rota.testing import Clock, drain_through

from .conftest import Call


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_schedules_are_listed_without_their_code(url: str, call: Call) -> None:
    assert (call("schedules"), call.json("schedules")) == ("no schedules\n", {"schedules": [], "after": None})
    with Rota(url, clock=Clock(datetime(2020, 1, 1, tzinfo=UTC))) as app:
        app.task(name="report")(lambda: None).schedule(Cron("0 3 * * *", zone="Europe/Berlin", name="nightly"))
        drain_through(app, days=1)
    assert re.search(
        r"report +nightly +0 3 \* \* \* +Europe/Berlin +overdue .* ago .* ago +(succeeded|-) +-", call("schedules")
    )
    [listed] = call.json("schedules")["schedules"]
    moments = [datetime.fromisoformat(each) for each in (listed.pop("last_at"), listed.pop("next_at"), *listed.pop("upcoming"))]
    assert moments == [datetime(2020, 1, day, 2, tzinfo=UTC) for day in (1, 2, 2, 3, 4, 5, 6)]
    assert [run["at"][:10] for run in listed.pop("runs")] == ["2020-01-01"]
    assert listed == {
        "inherited": [],
        **dict.fromkeys(("args", "queue", "priority", "key")),
        "stored": False,
        "task": "report",
        "name": "nightly",
        "cron": "0 3 * * *",
        "zone": "Europe/Berlin",
        "status": "overdue",
        "missed": 0,
    }


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_a_schedule_is_run_now(call: Call, tmp_path: Path) -> None:
    code = "from rota import Rota\napp = Rota()\napp.task(name='tidy')(lambda: None).schedule('@daily')\n"
    (tmp_path / "periodic_tasks.py").write_text(code)
    target = ("--app", "periodic_tasks:app", "--app-dir", str(tmp_path))
    id = call("schedules", "run", "tidy", *target).strip()
    assert [(job["id"], job["task"]) for job in call.json("jobs")["jobs"]] == [(id, "tidy")]


@pytest.fixture
def digest(url: str, tmp_path: Path) -> tuple[str, ...]:
    """The options for an app with a task that takes arguments."""
    code = "from rota import Rota\napp = Rota()\n@app.task(name='digest')\ndef digest(user: int, code: str = ''): ...\n"
    (tmp_path / "digest_tasks.py").write_text(code)
    sys.modules.pop("digest_tasks", None)  # its app has the URL of an earlier test
    return "--app", "digest_tasks:app", "--app-dir", str(tmp_path)


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_a_schedule_is_added_edited_paused_and_deleted(call: Call, digest: tuple[str, ...]) -> None:
    def edited(*options: str) -> tuple[object, ...]:
        found = call.json("schedules", "edit", "digest", "user-7", *options, *digest)
        return tuple(found[name] for name in ("cron", "zone", "args", "queue", "key"))

    timing = ("--cron", "0 8 * * *", "--zone", "Asia/Tokyo", "--queue", "mail", "--key", "k")
    assert call("schedules", "add", "digest", "user-7", "7", "42", *timing, "--dry-run", *digest).count("08:00:00+09:00") == 5
    assert call("schedules") == "no schedules\n"
    call("schedules", "add", "digest", "user-7", "7", "42", *timing, *digest)
    assert edited("--cron", "30 7 * * *") == ("30 7 * * *", "Asia/Tokyo", {"*": [7, "42"]}, "mail", "k")
    assert edited("--every", "90m", "--kwargs", '{"user": 8}', "--key", "") == (
        "@every 1h30min",
        "UTC",
        {"user": 8},
        "mail",
        None,
    )
    assert [call.json("schedules", verb, "digest", "user-7")["changed"] for verb in ("resume", "pause")] == [False, True]
    assert call.json("schedules", "show", "digest", "user-7")["next_at"] is None
    assert re.search(r"user-7 +@every 1h30min +UTC +paused +-", call("schedules"))
    assert call.json("schedules", "run", "digest")["queue"] == "mail"
    assert "is deleted" in call("schedules", "delete", "digest", "user-7")
    assert call.result("schedules", "delete", "digest", "user-7").exit_code != 0


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_bad_input_changes_no_schedule(call: Call, digest: tuple[str, ...]) -> None:
    call("schedules", "add", "digest", "taken", "7", "--every", "1h", *digest)
    before = call.json("schedules")
    for arguments, message in [
        ("add digest new 7", "pass --cron or --every"),
        ("add digest new 7 --every 1h --cron @daily", "cannot be combined"),
        ("add digest new 7 --every 1h --zone Asia/Tokyo", "no time zone"),
        ("add digest new 7 --cron @daily --zone Nowhere", "time zone"),
        ("add digest new 7 --cron @often", "cron expression"),
        ("add digest new 7 --every 0", "whole number of seconds"),
        ("add digest new seven --every 1h", "user"),
        ("add digest new --every 1h", "user"),
        ("add digets new 7 --every 1h", "did you mean digest"),
        ("add digest taken 7 --every 2h", "already has a schedule"),
        ("edit digest taken seven", "user"),
        ("edit digest other --every 2h", "no stored schedule"),
        ("pause digest other", "no schedule named"),
        ("edit digest taken", "nothing to change"),
        ("delete digest other", "no schedule named"),
        ("delete digest other --removed", "no schedule named"),
        ("delete digest taken --removed", "omit --removed"),
    ]:
        result = call.result("schedules", *arguments.split(), *digest)
        assert (result.exit_code != 0, message in " ".join(result.output.split())) == (True, True), (arguments, result.output)
    assert call.json("schedules") == before


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_schedules_are_searched_and_paged(call: Call, digest: tuple[str, ...]) -> None:
    for name in ("user-1", "user-2", "other"):
        call("schedules", "add", "digest", name, "7", "--every", "1h", *digest)
    first = call.json("schedules", "--search", "user", "--limit", "1")
    rest = call.json("schedules", "--search", "user", "--after", *first["after"])
    assert ([each["name"] for each in first["schedules"] + rest["schedules"]], rest["after"]) == (["user-1", "user-2"], None)


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_a_step_that_exceeds_its_field_gets_a_warning(call: Call, digest: tuple[str, ...]) -> None:
    result = call.result("schedules", "add", "digest", "often", "7", "--cron", "*/90 * * * *", *digest)
    assert (result.exit_code, "use an interval" in result.stderr) == (0, True)


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
@pytest.mark.parametrize("status", ["active", "paused", "overdue"])
def test_a_schedule_that_was_removed_from_the_code_is_deleted_and_frees_its_name(
    url: str, call: Call, digest: tuple[str, ...], status: str
) -> None:
    with Rota(url, clock=Clock(datetime(2020 if status == "overdue" else 2090, 1, 1, tzinfo=UTC))) as old:
        old.task(name="digest")(lambda: None).schedule("@yearly")
        old.drain()
        if status == "paused":
            old.pause_schedule("digest")
    assert [each["status"] for each in call.json("schedules")["schedules"]] == [status]
    assert "--removed" in call.result("schedules", "delete", "digest", *digest).output
    assert "is deleted" in call("schedules", "delete", "digest", "--removed", *digest)
    assert call("schedules") == "no schedules\n"
    assert call.json("schedules", "add", "digest", "default", "7", "--cron", "@yearly", *digest)["stored"]


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_a_schedule_that_the_app_declares_is_not_deleted_as_removed(call: Call, tmp_path: Path) -> None:
    code = "from rota import Rota\napp = Rota()\napp.task(name='tidy')(lambda: None).schedule('@daily')\n"
    (tmp_path / "declaring_tasks.py").write_text(code)
    target = ("--app", "declaring_tasks:app", "--app-dir", str(tmp_path))
    call("schedules", "pause", "tidy", *target)
    assert "still declared" in call.result("schedules", "delete", "tidy", "--removed", *target).output
    assert [each["status"] for each in call.json("schedules")["schedules"]] == ["paused"]


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_an_added_schedule_has_the_fairness_key_of_its_arguments(url: str, call: Call, tmp_path: Path) -> None:
    code = "from rota import Rota\napp = Rota()\napp.task(name='export', fair=lambda tenant: tenant)(lambda tenant: None)\n"
    (tmp_path / "fair_schedule_tasks.py").write_text(code)
    sys.modules.pop("fair_schedule_tasks", None)
    target = ("--app", "fair_schedule_tasks:app", "--app-dir", str(tmp_path))
    call("schedules", "add", "export", "nightly", "acme", "--cron", "@daily", *target)
    with Rota(url) as app:
        assert app.run_schedule("export").row.fair == "acme"
        app.store.declare([TaskRow("export", "default", priority=0, max_attempts=5)])
        assert "needs the task's code" in call.result("schedules", "edit", "export", "nightly", "globex").output
        call("schedules", "edit", "export", "nightly", "globex", *target)
        assert app.run_schedule("export").row.fair == "globex"


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_the_arguments_of_a_computed_key_are_not_edited_without_the_code(url: str, call: Call) -> None:
    with Rota(url) as app:
        app.task(name="poll", key=lambda feed: f"feed:{feed}")(lambda feed: None).save_schedule("@daily", 7)
        app.declare()
    assert "needs the task's code" in call.result("schedules", "edit", "poll", "default", "8").output
    call("schedules", "edit", "poll", "default", "8", "--key", "feed:8")


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_an_option_follows_the_task_unless_it_is_given(call: Call, digest: tuple[str, ...]) -> None:
    added = call.json("schedules", "add", "digest", "daily", "7", "--cron", "@daily", "--queue", "slow", *digest)
    assert added["inherited"] == ["priority", "max_attempts", "expires", "fair", "key", "key_until", "replace"]
    edited = call.json("schedules", "edit", "digest", "daily", "--priority", "0", "--inherit", "queue", *digest)
    assert (edited["inherited"], edited["queue"]) == (
        ["queue", "max_attempts", "expires", "fair", "key", "key_until", "replace"],
        "default",
    )
    both = call.result("schedules", "edit", "digest", "daily", "--queue", "slow", "--inherit", "queue", *digest)
    assert "both given and inherited" in both.output
