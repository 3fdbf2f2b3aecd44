"""Bidirectional and invisible characters in names, arguments and errors are escaped; JSON preserves them."""

from __future__ import annotations

import json
import logging
from collections.abc import Iterator
from pathlib import Path

import pytest

from cli.conftest import Call, environment, run
from rota import Abandon, Limit, Rota
from rota.cli.output.json import write_json
from rota.cli.output.log_format import json_line, text_formatter
from rota.codec.text import one_line, visible
from support.workers import eventually, working

pytestmark = pytest.mark.slow

RTL_OVERRIDE = "\u202e"
HIDDEN = ("\u202e", "\u2066", "\u200b", "\u2028", "\ufeff", "\u00ad", "\U000e0041")
SEEN = ("é", "日本", "\u00a0", "नि\u200d", "👩\u200d🚀", "می\u200cرود")


@pytest.fixture
def bidi_app(url: str) -> Iterator[Rota]:
    """An app whose names all contain a right-to-left override, with a waiting, a failed and a held job."""
    with Rota(url) as app:

        @app.task(name=f"shop.{RTL_OVERRIDE}fail", queue=f"mail{RTL_OVERRIDE}", max_attempts=1)
        def fail(text: str) -> None:
            raise Abandon(f"no {text}")

        @app.task(
            name=f"shop.{RTL_OVERRIDE}held", queue=f"calls{RTL_OVERRIDE}", concurrency=Limit(1, name=f"partner{RTL_OVERRIDE}")
        )
        def held() -> None: ...

        fail.enqueue(RTL_OVERRIDE)
        app.drain()
        fail.using(key=f"key{RTL_OVERRIDE}").enqueue(RTL_OVERRIDE)
        held.enqueue()
        app.set_limit(f"partner{RTL_OVERRIDE}", 2)
        app.pause(f"mail{RTL_OVERRIDE}", by=f"Ada{RTL_OVERRIDE}")
        yield app


COMMANDS = [
    ("jobs",),
    ("jobs", "show"),
    ("jobs", "explain"),
    ("queues",),
    ("queues", "pause", f"other{RTL_OVERRIDE}"),
    ("queues", "resume", f"mail{RTL_OVERRIDE}"),
    ("limits",),
    ("limits", "set", f"partner{RTL_OVERRIDE}", "3"),
    ("limits", "clear", f"partner{RTL_OVERRIDE}"),
    ("top", "--once"),
    ("stats",),
]


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
@pytest.mark.parametrize("args", COMMANDS, ids=lambda args: " ".join(args).replace(RTL_OVERRIDE, ""))
def test_commands_escape_control_characters(bidi_app: Rota, call: Call, args: tuple[str, ...]) -> None:
    named = (bidi_app.jobs(status="failed")[0].id,) if args[0] == "jobs" and len(args) == 2 else ()
    result = call.result(*args, *named)
    assert result.exit_code == 0
    assert RTL_OVERRIDE not in result.output
    assert "\\u202e" in result.output


def test_check_errors_and_prompts_escape_control_characters(bidi_app: Rota, call: Call) -> None:
    assert "by Ada\\u202e for" in call("check", status=1)
    result = call.result("jobs", "--queue", f"none{RTL_OVERRIDE}")
    assert (result.exit_code, RTL_OVERRIDE in result.output, "\\u202e" in result.output) == (1, False, True)
    assert RTL_OVERRIDE not in call.result("jobs", "retry", "--queue", f"mail{RTL_OVERRIDE}", input="n\n").output


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_worker_names_are_escaped(bidi_app: Rota, call: Call) -> None:
    with working(bidi_app, name=f"builder{RTL_OVERRIDE}", queues=[f"none{RTL_OVERRIDE}"]):
        eventually(bidi_app.workers)
        for command in ("workers", "stats", "top --once"):
            output = call(*command.split())
            assert RTL_OVERRIDE not in output
            assert "builder\\u202e" in output


def test_json_preserves_control_characters_as_escapes(bidi_app: Rota, call: Call) -> None:
    output = call("queues", "--json")
    assert RTL_OVERRIDE not in output
    [mail] = [each for each in json.loads(output)["queues"] if each["paused"]]
    assert (mail["name"], mail["paused_by"]) == (f"mail{RTL_OVERRIDE}", f"Ada{RTL_OVERRIDE}")
    assert call.json("jobs", "--status", "failed")["jobs"][0]["kwargs"] == {"text": RTL_OVERRIDE}


@pytest.mark.parametrize("text", [*HIDDEN, *SEEN, "\ud800", "\x7f", "\x9b"])
def test_any_text_round_trips_through_json(text: str, capsys: pytest.CaptureFixture[str]) -> None:
    write_json({"text": f"a{text}b"})
    output = capsys.readouterr().out
    assert json.loads(output) == {"text": f"a{text}b"}
    assert (text in output) == (text in SEEN) or text == "\x7f"


@pytest.mark.parametrize("text", HIDDEN)
def test_invisible_characters_are_escaped(text: str) -> None:
    assert visible(f"a{text}b") == one_line(f"a{text}b") == f"a{text.encode('ascii', 'backslashreplace').decode()}b"


@pytest.mark.parametrize("text", SEEN)
def test_characters_that_writing_systems_need_are_not_escaped(text: str) -> None:
    assert visible(text) == one_line(text) == text


def test_log_lines_and_tracebacks_escape_control_characters() -> None:
    try:
        raise ValueError(RTL_OVERRIDE)
    except ValueError as error:
        record = logging.LogRecord(
            "shop",
            logging.ERROR,
            __file__,
            lineno=1,
            msg="met %s",
            args=(RTL_OVERRIDE,),
            exc_info=(ValueError, error, error.__traceback__),
        )
    formatted = text_formatter(coloured=False)(record)
    assert "ValueError: \\u202e" in formatted
    assert (RTL_OVERRIDE in formatted, formatted.count("\n") > 2) == (False, True)
    line = json_line(record)
    assert (RTL_OVERRIDE in line, json.loads(line)["message"]) == (False, f"met {RTL_OVERRIDE}")
    assert f"ValueError: {RTL_OVERRIDE}" in json.loads(line)["trace"]


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_a_confirmation_escapes_control_characters_in_the_stores_path(url: str, tmp_path: Path) -> None:
    file = tmp_path / f"jobs{RTL_OVERRIDE}.db"
    with Rota(f"sqlite:///{file}") as app:
        app.named("shop.greet").enqueue()
    ended = run("jobs", "delete", "--status", "queued", cwd=tmp_path, env=environment(ROTA_URL=f"sqlite:///{file}"))
    assert ended.returncode == 1
    assert (RTL_OVERRIDE in ended.stdout + ended.stderr, "jobs\\u202e.db" in ended.stdout) == (False, True)
