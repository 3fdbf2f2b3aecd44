"""What a worker logs: lines that are cheap, whole, and never an error."""

from __future__ import annotations

import io
import json
import logging
import math
import sys
import threading
from datetime import date

import pytest

from rota.cli.output.log_format import json_formatter, json_line, text_formatter
from rota.cli.output.log_setup import worker_logging
from rota.cli.output.log_writer import BackgroundHandler
from rota.tasks.events import Event, EventKind


def record(message: object = "%s", *args: object, level: int = logging.INFO, event: Event | None = None) -> logging.LogRecord:
    made = logging.LogRecord("rota", level, __file__, lineno=1, msg=message, args=args, exc_info=None)
    if event is not None:
        made.rota = event
    return made


def event(kind: EventKind, reason: str | None = None, wait: int | None = None) -> Event:
    took = 0 if kind in (EventKind.LOST, EventKind.RELEASED) else 1_500
    return Event(
        kind,
        "0198c0de-0000-7000-8000-0000009f3a61",
        "shop.greet",
        "mail",
        attempt=2,
        max_attempts=5,
        took=took,
        wait=wait,
        reason=reason,
    )


@pytest.mark.parametrize(
    ("outcome", "line"),
    [
        (event(EventKind.SUCCEEDED), "ran shop.greet  [9f3a61, 1.5 ms, attempt 2]"),
        (
            event(EventKind.AGAIN, "no", 3_000_000),
            "failed shop.greet on attempt 2: no  [9f3a61, 1.5 ms, attempt 2 of 5, again in 3 s]",
        ),
        (event(EventKind.FAILED, "no"), "failed shop.greet on attempt 2: no  [9f3a61, 1.5 ms, attempt 2 of 5, given up]"),
        (event(EventKind.SNOOZED, wait=60_000_000), "snoozed shop.greet for 60 s  [9f3a61, 1.5 ms]"),
        (event(EventKind.RELEASED, "bye"), "released shop.greet: bye  [9f3a61]"),
        (
            event(EventKind.LOST, "worker w was lost; queued again"),
            "lost shop.greet on attempt 2: worker w was lost; queued again  [9f3a61]",
        ),
    ],
)
def test_each_outcome_has_its_line(outcome: Event, line: str) -> None:
    assert text_formatter(coloured=False)(record(str(outcome), event=outcome))[9:] == line


def test_each_of_several_processes_logs_its_name() -> None:
    outcome = event(EventKind.RELEASED, "bye")
    line = text_formatter(coloured=False, process="front-1\u202e")(record(str(outcome), event=outcome))
    assert line[8:] == " [front-1\\u202e] released shop.greet: bye  [9f3a61]"
    assert json.loads(json_formatter("front-1")(record(str(outcome), event=outcome)))["process"] == "front-1"
    assert "process" not in json.loads(json_formatter()(record(str(outcome), event=outcome)))


@pytest.mark.parametrize("kind", list(EventKind))
@pytest.mark.parametrize(
    "reason", ["two\nlines \x1b[2J \0 \u202e \u2028 日本語", "\ud800", "x" * 100_000], ids=["controls", "surrogate", "long"]
)
def test_any_reason_is_logged_on_one_line(kind: EventKind, reason: str) -> None:
    outcome = event(kind, reason)
    text = text_formatter(coloured=False)(record(str(outcome), event=outcome))
    assert "\n" not in text
    assert not {"\x1b", "\u202e", "\u2028"} & set(text)
    line = json_line(record(str(outcome), event=outcome))
    assert "\n" not in line
    assert "\u202e" not in line
    logged_reason = json.loads(line)["reason"]
    assert (json.loads(line)["event"], logged_reason) == (kind, reason if reason != "\ud800" else "\\ud800")


def test_a_line_is_coloured_by_its_level() -> None:
    line = text_formatter(coloured=True)
    assert "\x1b[31m" in line(record("x", level=logging.ERROR))
    assert "\x1b" not in line(record("x"))


def test_a_traceback_is_logged_in_text_and_json() -> None:
    try:
        raise ValueError("it broke")
    except ValueError as error:
        made = logging.LogRecord(
            "rota",
            logging.ERROR,
            __file__,
            lineno=1,
            msg="met an error",
            args=(),
            exc_info=(type(error), error, error.__traceback__),
        )
    assert "ValueError: it broke" in text_formatter(coloured=False)(made)
    assert "ValueError: it broke" in json.loads(json_line(made))["trace"]


def test_json_keeps_any_extra_value() -> None:
    class Unprintable:
        def __repr__(self) -> str:
            raise RuntimeError

    loop: list[object] = []
    loop.append(loop)
    made = record("hello")
    vars(made).update(level="mine", rota=1, loop=loop, day=date(2030, 1, 2), odd={(1, 2): math.inf, "\ud800": b"\xff"})
    vars(made).update(broken=Unprintable())
    line = json.loads(json_line(made))
    assert (line["level"], "Unprintable object" in line["extra"].pop("broken")) == ("info", True)
    assert line["extra"] == {
        "level": "mine", "rota": 1, "loop": ["[[...]]"], "day": "2030-01-02", "odd": {"(1, 2)": "inf", "\\ud800": "b'\\xff'"},
    }  # fmt: skip


def test_a_record_that_cannot_be_formatted_is_reported_in_json() -> None:
    stream = io.StringIO()
    writer = BackgroundHandler(stream, json_line)
    writer.handle(record("%d", "x"))
    writer.stop()
    assert "cannot format log record" in json.loads(stream.getvalue())["message"]


def written(stream: io.TextIOBase, *records: logging.LogRecord) -> None:
    writer = BackgroundHandler(stream, text_formatter(coloured=False))  # type: ignore[arg-type]
    for each in records:
        writer.handle(each)
    writer.stop()


def test_all_lines_are_written_in_order() -> None:
    stream = io.StringIO()
    written(stream, *(record("line %d", number) for number in range(5_000)))
    assert [int(line.split()[-1]) for line in stream.getvalue().splitlines()] == list(range(5_000))


def test_a_record_with_a_bad_format_string_is_reported() -> None:
    stream = io.StringIO()
    written(stream, record("%d", "x"), record("after"))
    assert "cannot format log record" in stream.getvalue()
    assert "after" in stream.getvalue()


def test_characters_that_the_log_streams_encoding_lacks_are_escaped() -> None:
    raw = io.BytesIO()
    stream = io.TextIOWrapper(raw, "ascii", errors="strict", write_through=True)
    written(stream, record("é日"), record("after"))
    assert b"\\xe9\\u65e5" in raw.getvalue()
    assert b"after" in raw.getvalue()


class Broken(io.StringIO):
    def write(self, text: str) -> int:
        raise BrokenPipeError


def test_a_broken_stream_raises_no_error() -> None:
    written(Broken(), record("one"), record("two"))


class Stuck(io.StringIO):
    """Takes no line until it is let go."""

    def __init__(self) -> None:
        super().__init__()
        self.free = threading.Event()

    def write(self, text: str) -> int:
        self.free.wait()
        return super().write(text)


@pytest.mark.slow
def test_a_blocked_stream_does_not_block_logging_and_dropped_lines_are_counted() -> None:
    stream = Stuck()
    writer = BackgroundHandler(stream, lambda made: str(made.msg))
    for number in range(60_000):
        writer.emit(record(number))
    stream.free.set()
    writer.stop()
    lines = stream.getvalue().splitlines()
    assert lines[0] == "0"
    assert any("log lines were dropped" in line for line in lines)


def test_json_lines_stay_valid_on_a_stream_that_is_not_utf_8(monkeypatch: pytest.MonkeyPatch) -> None:
    written = io.BytesIO()
    monkeypatch.setattr(sys, "stderr", io.TextIOWrapper(written, "cp1252", "backslashreplace"))
    with worker_logging(level=None, log_format="json", process=None, keep=lambda: False) as app_loaded:
        app_loaded()
        logging.getLogger("rota").warning("ü 世 😀")
    assert json.loads(written.getvalue())["message"] == "ü 世 😀"
