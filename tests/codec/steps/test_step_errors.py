"""A replayed error matches the same `except` clauses as the original, and using a part that was not saved fails the job."""

import builtins
import errno
import io
import json
import logging
import sqlite3
import subprocess
import sys
import traceback
import urllib.error
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from enum import Enum
from pathlib import Path
from types import SimpleNamespace

import httpx
import msgspec
import psycopg
import pydantic
import pytest
import redis
import requests
import urllib3

from rota import Abandon, Rota, RotaError, Snooze, current_job
from rota.codec import failure_of
from rota.codec.steps.errors import SavedError, decode_error, encode_error, restore_error, save_error
from rota.model.control import Halt

HUGE = "x" * 100_000


@pytest.fixture
def memory():
    with Rota("memory://") as app:
        yield app


def restored(error, function=None):
    return restore_error(decode_error(encode_error(save_error(error))), "ship", function)


def raised(function, *args):
    try:
        function(*args)
    except Exception as error:
        return error
    raise AssertionError("nothing was raised")


def halts(function, *args):
    with pytest.raises(Halt, match=r"runs it and all later steps again \(from_step='ship', --from-step\)") as caught:
        function(*args)
    assert isinstance(caught.value.error, Abandon)
    return str(caught.value)


class Code(Enum):
    DECLINED = 1


class HttpError(OSError):
    def __init__(self, *, response):
        super().__init__(f"status {response.status}")
        self.response, self.retries = response, 2


class Shy(Exception):
    def __init__(self):
        self.secret = object()

    def __str__(self):
        return f"shy {self.secret}"


class Batch(ExceptionGroup):
    def __new__(cls, errors):
        return super().__new__(cls, "batch", errors)


class Answer(pydantic.BaseModel):
    total: int
    note: str = ""

    @pydantic.field_validator("note")
    @classmethod
    def refuse(cls, note):
        raise ValueError("no notes")


def make_class():
    class MadeError(Exception):
        pass

    return MadeError


First, Second = make_class(), make_class()
REQUEST = httpx.Request("GET", "https://shop.example/")
SPECIAL = (BaseExceptionGroup, UnicodeDecodeError, UnicodeEncodeError, UnicodeTranslateError)
BUILT_IN = {each for each in vars(builtins).values() if isinstance(each, type) and issubclass(each, Exception)}
ERRORS = [
    *(kind("no", 2) for kind in sorted(BUILT_IN, key=str) if not issubclass(kind, (*SPECIAL, SyntaxError))),
    raised(b"\xff".decode),
    raised((b"\xff" * 100_000).decode),
    raised("\ud800".encode),
    UnicodeTranslateError("é", 0, 1, "no"),
    raised(compile, "if x:\npass", "file", "exec"),
    raised(Path("/no/such/file").read_text),
    OSError(errno.EXDEV, "no", "from", None, "to"),
    BlockingIOError(errno.EAGAIN, "no", 5),
    raised(getattr, Code, "other"),
    raised(json.loads, "{"),
    subprocess.CalledProcessError(2, [Path("ls")], b"out", b"err"),
    subprocess.TimeoutExpired("ls", 1.5),
    raised(lambda: msgspec.json.decode("1", type=str)),
    raised(Answer.model_validate_json, '{"total": "ten"}'),
    psycopg.errors.UniqueViolation("twice"),
    redis.exceptions.BusyLoadingError("loading"),
    requests.ConnectionError(urllib3.exceptions.MaxRetryError(urllib3.HTTPConnectionPool("shop.example"), "/", OSError())),
    requests.JSONDecodeError("no", "{", 1),
    raised(httpx.Response(503, request=REQUEST).raise_for_status),
    urllib.error.HTTPError("https://shop.example/", 404, "gone", {}, io.BytesIO()),
    urllib.error.URLError(TimeoutError("slow")),
    Batch([ValueError(1), ExceptionGroup("inner", [Shy()])]),
    ValueError(object(), "\0"),
    ValueError("\x1b\udc80" + "long" * 2_000),
    First(),
    Second(),
    Shy(),
    Snooze(5),
]


@pytest.mark.parametrize("error", ERRORS, ids=lambda error: type(error).__name__)
def test_an_error_keeps_its_classes_texts_and_plain_attributes(error):
    again = restored(restored(error))  # as when it leaves an inner step, and the outer one saves it
    assert type(again).__mro__[-len(type(error).__mro__) :] == type(error).__mro__
    assert (again.__class__, str(again)) == (type(error), str(error))
    if len(repr(error)) < len(HUGE):
        assert repr(again) == repr(error)
    for name in dir(error):
        if not name.startswith("_") and type(value := getattr(error, name, ())) in (int, str, bool, float, type(None)):
            assert getattr(again, name) == value, name


def test_errors_of_databases_keep_their_codes(postgres_server):
    with postgres_server.connect() as connection:
        error = restored(raised(connection.execute, "select 1 / 0"))
    assert (type(error), error.diag.message_primary) == (psycopg.errors.DivisionByZero, "division by zero")
    connection = sqlite3.connect(":memory:")
    error = restored(raised(connection.execute, "no"))
    connection.close()
    assert (type(error), error.sqlite_errorname) == (sqlite3.OperationalError, "SQLITE_ERROR")


def test_an_error_keeps_enums_notes_its_cause_and_the_plain_attributes_of_objects():
    error = HttpError(response=SimpleNamespace(status=404, raw=object()))
    error.code, error.amounts = Code.DECLINED, {1: (Decimal("1.50"),)}
    error.__cause__ = error.__context__ = TimeoutError("slow")
    error.add_note("twice")
    again = restored(error)
    assert (type(again), again.response.status, again.code, again.amounts) == (HttpError, 404, Code.DECLINED, error.amounts)
    assert (type(again.__cause__), again.__context__, again.__notes__) == (TimeoutError, again.__cause__, ["twice"])


def test_pydantics_error_keeps_its_details():
    error = raised(Answer.model_validate, {"total": object(), "note": "hello"})
    again = restored(error)
    options = {"include_input": False, "include_context": False}
    assert (again.errors(**options), again.error_count()) == (error.errors(**options), 2)
    assert (again.json(), again.json(indent=2, include_url=False)) == (error.json(), error.json(indent=2, include_url=False))
    assert (again.errors()[1]["input"], str(again.errors()[1]["ctx"]["error"])) == ("hello", "no notes")
    halts(str, again.errors()[0]["input"])


def test_a_large_group_keeps_every_member_or_fails_the_job():
    matched = []
    try:
        raise restored(ExceptionGroup("all", [*(ValueError("x" * 3_000) for _ in range(500)), Shy()]))
    except* ValueError as group:
        matched.append(len(group.exceptions))
    except* Shy as group:
        matched.append(len(group.exceptions))
    assert matched == [500, 1]
    assert "too large" in halts(restored, ExceptionGroup("all", [ValueError() for _ in range(3_000)]))
    kinds = [make_class(), make_class()]
    assert "with that name" in halts(restored, ExceptionGroup("all", [kinds[0]()]))


@pytest.mark.parametrize(
    "use",
    [
        str,
        repr,
        bool,
        len,
        int,
        vars,
        "{}".format,
        lambda v: isinstance(v, str),
        lambda v: v > 1,
        lambda v: getattr(v, "_a", 0),
    ],
)
@pytest.mark.parametrize("value", [object(), HUGE, list(range(2_000))], ids=type)
def test_any_use_of_a_value_that_was_not_saved_fails_the_job(use, value):
    error = ValueError("no")
    error.detail = value
    assert "ValueError.detail" in halts(use, restored(error).detail)


def test_a_shortened_message_arguments_or_chain_fail_the_job_but_can_be_reported():
    error = restored(ValueError(HUGE))
    halts(str, error)
    halts(repr, error)
    assert failure_of(error).message == failure_of(ValueError(HUGE)).message
    halts(len, restored(ValueError(*range(2_000))).args)
    looped = KeyError()
    looped.__cause__ = looped
    halts(isinstance, restored(looped).__cause__, KeyError)
    assert "which was not saved" in failure_of(restored(looped)).trace


def test_a_job_that_raises_an_incomplete_error_again_is_recorded_and_logged(memory):
    class Tracker(logging.Handler):
        def emit(self, record):
            if record.exc_info:
                seen.append((str(record.exc_info[1]), traceback.format_exception(record.exc_info[1])))

    def ship():
        raise ValueError(HUGE)

    @memory.task
    def order() -> None:
        try:
            current_job().step("ship", ship)
        except ValueError:
            current_job().receive("go")
            raise

    job = order.enqueue()
    seen = []
    memory.drain()
    job.signal("go")
    logging.getLogger("rota").addHandler(tracker := Tracker())
    try:
        memory.drain()
    finally:
        logging.getLogger("rota").removeHandler(tracker)
    assert (job.refresh().status, job.reason[:3], seen[0][0][:3]) == ("failed", "xxx", "xxx")


def test_a_locally_defined_error_class_is_restored_as_the_class_of_the_current_run():
    def task(run, saved, in_thread=False):
        class LocalError(KeyError):
            number = run

        kept.append(LocalError)
        if saved is None:
            return save_error(LocalError("k"))
        with ThreadPoolExecutor(1) as pool, pytest.raises(LocalError) as caught:
            raise pool.submit(restore_error, saved, "ship", task).result() if in_thread else restore_error(saved)
        return caught.value

    kept = []
    saved = task(0, None)
    assert task(1, saved).number == 1
    halts(getattr, task(2, saved, in_thread=True), "number")


def test_an_error_whose_class_is_not_imported_is_restored_with_exactly_its_base_classes(tmp_path, monkeypatch):
    (tmp_path / "lazy_sdk.py").write_text("class Declined(KeyError, ConnectionError): code = 402")
    monkeypatch.syspath_prepend(tmp_path)
    saved = save_error(__import__("lazy_sdk").Declined("no"))
    saved = msgspec.json.decode(encode_error(saved).replace(b"lazy_sdk", b"other_sdk"), type=SavedError)
    del sys.modules["lazy_sdk"]
    assert "renamed, moved or removed" in halts(restore_error, saved, "ship")
    (tmp_path / "lazy_sdk.py").rename(tmp_path / "other_sdk.py")
    monkeypatch.syspath_prepend(tmp_path)
    error = restore_error(saved)
    assert [isinstance(error, kind) for kind in (KeyError, ConnectionError, RotaError)] == [True, True, False]
    assert (str(error), "other_sdk" in sys.modules) == ("'no'", False)
    halts(getattr, restore_error(saved, "ship"), "code", None)
    assert isinstance(error, __import__("other_sdk").Declined)
    del sys.modules["other_sdk"]


def test_a_class_that_a_deploy_changed_fails_the_job():
    saved = save_error(Shy())
    for classes in ([(__name__, "Renamed")], [("os", "system")], [(__name__, "Shy"), ("builtins", "KeyError")]):
        halts(restore_error, msgspec.structs.replace(saved, classes=classes), "ship")


def test_a_step_error_saved_by_an_earlier_release_is_restored_whole_or_fails_the_job():
    def old(message, args, classes=(("builtins", "ValueError"),)):
        return restore_error(decode_error(json.dumps({"classes": classes, "message": message, "args": args})), "ship")

    assert str(old("a\\x00", [["json", "a\0"]])) == "a\0"
    assert str(old("<Thing>", [["unsaved", None]])) == "<Thing>"
    halts(str, old("xx… (9,000 characters cut)", [["unsaved", None]]))
    halts(len, old("many", [["json", 1]] * 100).args)
    error = old("1 validation error", [], save_error(raised(Answer)).classes)
    assert (isinstance(error, pydantic.ValidationError), str(error)) == (True, "1 validation error")
    halts(error.errors)
