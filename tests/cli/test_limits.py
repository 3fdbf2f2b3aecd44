"""`rota limits`, and held jobs in the other commands."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from cli.conftest import SHOP, Call, environment, on_terminal, run
from rota import Job, Limit, Retry, Rota

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]

PARTITION_FIELDS = {
    "name", "key", "tasks", "size", "declared", "set", "running", "held", "full", "opens_at", "started_at", "closed_until",
    "burst", "left", "key_size", "paused", "paused_at", "paused_until", "paused_by", "set_burst", "key_burst",
}  # fmt: skip

LIMITED = """
from rota import Limit, Rota

app = Rota()

@app.task(name="shop.call", rate=Limit("1/h", key=lambda tenant: tenant, name="partner"))
def call(tenant: str) -> None: ...

@app.task(name="shop.build", concurrency=2)
def build() -> None: ...
"""


@pytest.fixture
def limited(url: str) -> Iterator[list[Job[Any]]]:
    """Four jobs under a rate for each tenant: two ran, two are held."""
    with Rota(url) as app:

        @app.task(name="shop.call", rate=Limit("1/h", key=lambda tenant: tenant, name="partner"))
        def call(tenant: str) -> None: ...

        jobs = call.enqueue_many([("a",), ("b",), ("a",), ("a",)])
        assert len(app.drain()) == 2
        yield jobs


@pytest.fixture
def app_options(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The options that name an app with these limits in its code."""
    (tmp_path / "limited.py").write_text(LIMITED)
    monkeypatch.delitem(sys.modules, "limited", raising=False)  # of another test, on another store
    monkeypatch.setattr(sys, "path", sys.path.copy())
    return ["--app", "limited:app", "--app-dir", str(tmp_path)]


def test_limits_are_listed_with_their_running_jobs(limited: list[Job[Any]], call: Call) -> None:
    heads, *lines = [line.split() for line in call("limits").splitlines()]
    assert heads == ["LIMIT", "KEY", "SIZE", "SET", "RUNNING", "HELD", "AVAILABLE", "TASKS"]
    assert lines == [["partner", '"a"', "?", "-", "0", "2", "?", "-"], ["partner", '"b"', "?", "-", "0", "-", "?", "-"]]


def test_paused_keys_are_listed_first_and_one_key_alone(limited: list[Job[Any]], call: Call) -> None:
    call("limits", "pause", "partner", "--key", "z")
    call("limits", "set", "other", "3", "--key", "b")

    def listed(*options: str) -> list[tuple[str, str]]:
        return [(each["name"], each["key"]) for each in call.json("limits", *options)["limits"]]

    assert listed("--limit", "1") == [("partner", "z")]
    assert listed("--key", "b") == [("other", "b"), ("partner", "b")]


@pytest.mark.parametrize(
    ("command", "refusal"),
    [
        (["--key", ""], "the key is empty"),
        (["pause", "partner", "--key", ""], "the key is empty"),
        (["set", "partner", "1/s", "--key", ""], "the key is empty"),
        (["--key", "a", "set", "partner", "1/s"], "--key must follow the command"),
    ],
)
def test_an_empty_or_misplaced_key_is_refused(limited: list[Job[Any]], call: Call, command: list[str], refusal: str) -> None:
    result = call.result("limits", *command)
    assert result.exit_code != 0
    assert refusal in result.stderr


def test_one_key_gets_its_own_size_also_while_it_is_idle(limited: list[Job[Any]], app_options: list[str], call: Call) -> None:
    assert call("limits", "set", "partner", "2/h", "--key", "a", *app_options) == "set key \"a\" of limit 'partner' to '2/h'\n"
    call("limits", "set", "partner", "3/h", "--key", "42")
    rows = [line.split()[1:3] for line in call("limits", *app_options).splitlines() if line.startswith("partner")]
    assert sorted(rows) == [['"a"', "2/h"], ['"b"', "1/h"], ["42", "3/h"]]
    assert "That key has a size of its own, 2/h." in " ".join(call("jobs", "explain", limited[2].id, *app_options).split())
    assert "set key 42 of limit 'partner' to '3/h'" in call("audit")
    assert call("limits", "clear", "partner", "--key", '"42"').startswith("cleared the size of key 42")
    assert "has no size of its own" in call("limits", "clear", "partner", "--key", "42")


def test_an_override_is_listed_with_its_own_burst(limited: list[Job[Any]], app_options: list[str], call: Call) -> None:
    assert "partner is 2/h with a burst of 4 until" in call("limits", "set", "partner", "2/h", "--burst", "4", *app_options)
    assert "'3/h' with a burst of 1" in call("limits", "set", "partner", "3/h", "--key", "a", "--burst", "1", *app_options)
    assert "3/h with a burst of 1 for this key" in call("limits")
    rows = [each for each in call.json("limits", *app_options)["limits"] if each["name"] == "partner"]
    assert [(each["set_burst"], each["key_burst"], each["burst"]) for each in rows] == [(4, 1, None), (4, None, 4)]


def test_a_terminal_shows_the_sizes_that_are_known(
    limited: list[Job[Any]], url: str, app_options: list[str], tmp_path: Path
) -> None:
    def shown(*args: str) -> str:
        return on_terminal("limits", *args, cwd=tmp_path, env=environment(ROTA_URL=url), columns=120)

    assert "? is defined in task code: pass --app to see it" in shown()
    assert "pass --app" not in shown(*app_options)


def test_limit_sizes_are_shown_with_the_app_option(limited: list[Job[Any]], app_options: list[str], call: Call) -> None:
    lines = [line.split() for line in call("limits", *app_options).splitlines()[1:]]
    assert lines[0] == ["concurrency", "of", "shop.build", "-", "2", "-", "0", "-", "yes", "shop.build"]
    assert lines[1][:6] == ["partner", '"a"', "1/h", "-", "0", "2"]
    assert lines[1][6] == "in"


def test_limits_as_json_have_the_documented_fields(limited: list[Job[Any]], app_options: list[str], call: Call) -> None:
    report = call.json("limits", *app_options)
    assert set(report) == {"limits", "more"}
    assert set(report["limits"][1]) == PARTITION_FIELDS | {"set_by"}
    partition = report["limits"][1]
    assert (partition["name"], partition["key"], partition["size"], partition["held"], partition["full"]) == (
        "partner",
        "a",
        "1/h",
        2,
        True,
    )
    wait = datetime.fromisoformat(partition["opens_at"]) - datetime.fromisoformat(partition["started_at"])
    assert (wait.total_seconds(), report["more"]) == (3600, 0)
    assert datetime.fromisoformat(partition["started_at"]) <= datetime.now(UTC)
    short = call.json("limits", "--limit", "1", *app_options)
    assert ([each["name"] for each in short["limits"]], short["more"]) == (["concurrency of shop.build"], 2)


def test_an_empty_list_of_limits_is_reported(call: Call) -> None:
    assert call("limits") == "no limits\n"
    assert call.json("limits") == {"limits": [], "more": 0}


def test_a_size_is_set_and_cleared(call: Call, app_options: list[str]) -> None:
    assert (
        call("limits", "set", "partner", "1/s", *app_options) == "partner is 1/s until it is cleared; the code declares 1/h\n"
    )
    assert call.json("limits")["limits"][0]["set"] == "1/s"
    assert call("limits", "clear", "partner", *app_options) == "partner was 1/s and is cleared: the code declares 1/h\n"
    assert call("limits", "clear", "partner") == "partner has no override\n"
    assert call("limits", "set", "other", "5").startswith("stored 5 for other, but workers ignore")
    assert "5 (may be ignored)" in call("limits")


@pytest.mark.parametrize(("name", "size", "message"), [("partner", "5", "is a rate"), ("partnr", "5/s", "no limit is named")])
def test_limits_set_refuses_a_wrong_name_or_size_in_one_line(
    call: Call, app_options: list[str], name: str, size: str, message: str
) -> None:
    result = call.result("limits", "set", name, size, *app_options)
    assert (result.exit_code, result.stderr.count("\n")) == (1, 1)
    assert message in result.stderr


@pytest.mark.parametrize("code", [LIMITED, SHOP], ids=["other limits", "no limits"])
def test_limits_set_explains_how_to_limit_a_task_that_has_no_limit(
    call: Call, app_options: list[str], tmp_path: Path, code: str
) -> None:
    (tmp_path / "limited.py").write_text(code)
    assert (
        "such as concurrency=1000, which you can lower"
        in call.result("limits", "set", "limited.greet", "5", *app_options).output
    )


def test_a_held_job_shows_its_limit(limited: list[Job[Any]], app_options: list[str], call: Call) -> None:
    held = limited[3]
    assert 'by partner "a"' in call("jobs", "--status", "held")
    assert 'partner, key "a"' in call("jobs", "show", held.id)
    assert call.json("jobs", "show", held.id)["held_by"] == {"limit": "partner", "key": "a"}
    assert call.json("stats")["states"]["held"] == 2
    output = call("jobs", "explain", held.id, *app_options)
    assert "Limit 'partner' is full for key \"a\": " in output
    assert "1 job is ahead of it: about 2 h at 1/h." in output
    assert "It holds 2 jobs." in output
    assert call.json("jobs", "explain", held.id, *app_options)["limit"]["size"] == "1/h"


def test_without_the_app_the_output_points_to_the_app_option(
    limited: list[Job[Any]], app_options: list[str], folder: Path, url: str, call: Call, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delitem(sys.modules, "shop", raising=False)  # as above
    with Rota(url) as app:
        queued = app.send("shop.call", "b")
        later = app.named("shop.call").using(delay=60).enqueue("b")
        done = app.send("shop.other")
        app.cancel(done.id)
    for id in (limited[3].id, queued.id):
        assert "pass --app to see this task's limits" in call("jobs", "explain", id)
        assert "pass --app to see" not in call("jobs", "explain", id, *app_options)
        assert "pass --app to see" in call("jobs", "explain", id, "--app", "shop:app", "--app-dir", str(folder))
    for id in (later.id, done.id):
        assert "pass --app to see" not in call("jobs", "explain", id)


def test_held_jobs_count_as_waiting(limited: list[Job[Any]], call: Call) -> None:
    problems = call.json("check", "--max-wait", "0", status=1)["problems"]
    assert ["has been held for" in each["text"] for each in problems if each["kind"] == "waiting"] == [True]


def test_a_held_job_is_cancelled_like_a_queued_one(limited: list[Job[Any]], call: Call) -> None:
    assert "cancelled (was held)" in call("jobs", "cancel", limited[2].id)
    assert call.json("limits")["limits"][0]["held"] == 1


def test_a_partition_in_a_cooldown_shows_its_duration(url: str, call: Call, tmp_path: Path) -> None:
    with Rota(url) as app:

        @app.task(name="shop.call", concurrency=1)
        def busy() -> None:
            raise Retry(3600, limit=True)

        busy.enqueue()
        app.drain()
    assert "closed for " in call("limits")
    ended = run("limits", cwd=tmp_path, env=environment(ROTA_URL=url))
    assert (ended.returncode, "closed for " in ended.stdout) == (0, True)


def test_a_key_is_paused_listed_and_resumed(limited: list[Job[Any]], call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ROTA_USER", "ada")
    assert call("limits", "pause", "partner", "--key", "a", "--for", "2h") == "paused key \"a\" of limit 'partner' for 2 h\n"
    assert "paused by ada" in (listing := call("limits"))
    assert "for another" in listing
    assert call("limits", "resume", "partner", "--key", '"a"') == "resumed key \"a\" of limit 'partner'\n"
    assert "neither paused nor cooling down" in call("limits", "resume", "partner", "--key", "a")
    assert [call("audit").count(f'{verb} key "a"') for verb in ("paused", "resumed")] == [1, 1]
