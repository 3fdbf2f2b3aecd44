"""A job fails if its task loses a control-flow exception by accident, but not if it catches one on purpose."""

from __future__ import annotations

import runpy
import textwrap
import weakref
from contextlib import suppress

import pytest

from rota import Abandon, Rota, Snooze

MODULE = """\
import asyncio, contextlib, time, rota
from rota import Abandon, Retry, Retry as Again, Snooze
class Busy(Retry):
    def __init__(self): super().__init__(5)
def busy(): raise Retry(5)
async def abusy(): raise Retry(5)
if True:
    {kind} work():
{body}
"""
SWALLOWED = "the handler for all exceptions at {}:%d caught %s, and the task went on"
UNRAISED = "%s(…) at {}:9 was never raised"


@pytest.fixture
def app():
    with Rota("memory://") as app:
        yield app


def function_with(body, path):
    path.write_text(MODULE.format(kind="async def" if "await" in body else "def", body=textwrap.indent(body, " " * 8)))
    return runpy.run_path(str(path))["work"]


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("try: raise Abandon('gone')\nexcept Exception: pass", SWALLOWED % (10, "Abandon")),
        ("try: raise Snooze(5)\nexcept: return 1", SWALLOWED % (10, "Snooze")),
        ("try: await abusy()\nexcept (OSError, Exception) as e: print(e)", SWALLOWED % (10, "Retry")),
        ("try: busy()\nexcept rota.Snooze: pass\nexcept Exception: pass", SWALLOWED % (11, "Retry")),
        ("try:\n try: busy()\n except Retry: raise\nexcept Exception: pass", SWALLOWED % (12, "Retry")),
        ("try: busy()\nexcept Exception:\n if time: return\n raise", SWALLOWED % (10, "Retry")),
        ("with contextlib.suppress(Exception): busy()", SWALLOWED % (9, "Retry")),
        ("try:\n try: busy()\n except Exception: pass\nexcept Exception: pass", SWALLOWED % (11, "Retry")),
        ("lock = memoryview(b'')\ntry:\n with lock: busy()\nexcept Exception: pass", SWALLOWED % (12, "Retry")),
        (
            "def make(): return Retry(5)\ndef error(): return make()\ntry: raise error()\nexcept: pass",
            SWALLOWED % (12, "Retry"),
        ),
        ("try: busy()\nexcept Exception: pass\nrota.current_job().sleep('nap', 600)", SWALLOWED % (10, "Retry")),
        ("rota.Retry(\n after=5)", UNRAISED % "Retry"),
        ("Busy()", UNRAISED % "Busy"),
    ],
)
def test_a_lost_exception_fails_the_job_for_good(app, tmp_path, body, message):
    path = tmp_path / "shop.py"
    job = app.task(name="work")(function_with(body, path)).enqueue()
    app.drain()
    assert (job.refresh().status, job.attempt) == ("failed", 1)
    assert message.format(path) in job.reason


@pytest.mark.parametrize(
    "body",
    [
        "try: busy()\nexcept Again: pass\nexcept Exception: pass",
        "try: raise Busy()\nexcept (rota.Retry, Exception): pass",
        "try: busy()\nexcept [Retry][0]: pass\nexcept Exception: pass",
        "try: busy()\nexcept Exception as e: print(isinstance(e, Retry))",
        "try:\n with contextlib.suppress(Retry): busy()\nexcept Exception: pass",
        "try:\n try: busy()\n except Retry: pass\nexcept Exception: pass",
        "try: busy()\nexcept Retry: pass\ntry: pass\nexcept Exception: pass",
        "await asyncio.gather(abusy(), return_exceptions=True)",
        "try: rota.current_job().using(max_attempts=1).step('pay', busy)\nexcept Exception: pass",
        "try: unused = Retry(5)\nexcept Exception: pass",
        "unused = Retry(5)",
        "print(Retry(5))",
    ],
)
def test_an_exception_that_is_handled_on_purpose_changes_nothing(app, tmp_path, body):
    job = app.task(name="work")(function_with(body, tmp_path / "shop.py")).enqueue()
    app.drain()
    assert job.refresh().status == "succeeded"


@pytest.mark.parametrize("is_the_task", [False, True])
def test_an_installed_package_fails_only_its_own_tasks(app, tmp_path, is_the_task):
    (tmp_path / "site-packages").mkdir()
    installed = function_with("try: busy()\nexcept Exception: pass", tmp_path / "site-packages" / "shop.py")

    def work():
        installed()

    job = app.task(name="work")(installed if is_the_task else work).enqueue()
    app.drain()
    assert job.refresh().status == ("failed" if is_the_task else "succeeded")


def test_a_library_beside_the_applications_modules_is_known_by_its_record(app, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "retrying-1.0.dist-info").mkdir()
    (tmp_path / "retrying-1.0.dist-info" / "RECORD").write_text("retrying.py,,\n")
    body = "try: busy()\nexcept Exception: pass"
    functions = {name: function_with(body, tmp_path / f"{name}.py") for name in ("retrying", "shop")}
    jobs = app.task(name="work")(lambda name: functions[name]()).enqueue_many([("retrying",), ("shop",)])
    app.drain()
    assert [job.refresh().status for job in jobs] == ["succeeded", "failed"]


def test_a_batch_may_catch_an_exception_to_return_it(app, caplog):
    @app.batch(size=1, wait=0)
    def index(numbers: list[int]):
        try:
            raise Abandon("gone")
        except Exception as error:
            return [error]

    job = index.enqueue(1)
    app.drain()
    assert job.refresh().status == "failed"
    assert "handler" not in caplog.text


def test_a_step_that_loses_an_exception_is_not_saved(app, tmp_path):
    body = "def pay():\n Retry(5)\ntry: rota.current_job().step('pay', pay)\nexcept Exception: pass"
    job = app.task(name="work")(function_with(body, tmp_path / "shop.py")).enqueue()
    app.drain()
    assert "never raised" in job.refresh().reason
    job.retry()
    app.drain()
    assert job.refresh().status == "failed"


def test_a_caught_exception_keeps_no_variables_alive(app):
    class Connection: ...

    opened = weakref.WeakSet()

    def poll():
        connection = Connection()
        opened.add(connection)
        raise Snooze(60)

    @app.task(keep_result=True)
    def work() -> int:
        with suppress(Snooze):
            poll()
        return len(opened)

    job = work.enqueue()
    app.drain()
    assert job.refresh().result() == 0
