"""A job fails if a function makes its own control-flow exception useless, but not if a caller handles one."""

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
        ("try: raise Retry(5)\nexcept Snooze: pass\nexcept (OSError, Exception): pass", SWALLOWED % (11, "Retry")),
        ("with contextlib.suppress(Exception): raise Retry(5)", SWALLOWED % (9, "Retry")),
        ("try:\n try: raise Retry(5)\n finally: pass\nexcept Exception: pass", SWALLOWED % (12, "Retry")),
        (
            "def make(): return Retry(5)\ndef error(): return make()\ntry: raise error()\nexcept: pass",
            SWALLOWED % (12, "Retry"),
        ),
        ("try: raise Retry(5)\nexcept Exception: pass\nrota.current_job().sleep('nap', 600)", SWALLOWED % (10, "Retry")),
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
        "for last in False, True:\n try: return last or busy()\n except Exception:\n  if last: raise",
        "try: raise Retry(5)\nexcept Exception:\n if time: return\n raise",
        "manager = contextlib.suppress(Retry)\ntry:\n with manager: raise Retry(5)\nexcept Exception: pass",
        "try:\n try: raise Retry(5)\n except Exception as e: last = e\n raise last\nexcept Retry: pass",
        "try: raise Retry(5)\nexcept Again: pass\nexcept Exception: pass",
        "try: raise Busy()\nexcept (rota.Retry, Exception): pass",
        "try: busy()\nexcept [Retry][0]: pass\nexcept Exception: pass",
        "try: raise Busy()\nexcept Exception as e: print(isinstance(e, Retry))",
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
def test_an_exception_that_is_handled_on_purpose_changes_nothing(app, tmp_path, body, caplog):
    job = app.task(name="work")(function_with(body, tmp_path / "shop.py")).enqueue()
    app.drain()
    assert job.refresh().status == "succeeded"
    assert "handler" not in caplog.text


@pytest.mark.parametrize("is_the_task", [False, True])
def test_a_caller_that_discards_all_exceptions_gets_a_warning_in_the_tasks_own_package(app, tmp_path, caplog, is_the_task):
    path = tmp_path / "shop.py"
    caller = function_with("try: busy()\nexcept Exception: pass", path)
    job = app.task(name="work")(caller if is_the_task else lambda: caller()).enqueue()
    app.drain()
    assert job.refresh().status == "succeeded"
    assert ((SWALLOWED % (10, "Retry")).format(path) in caplog.text) is is_the_task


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
