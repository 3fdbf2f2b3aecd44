"""An attempt masks each text that it stores or logs, with every secret that it has seen."""

import logging
import traceback
from collections import OrderedDict
from contextlib import suppress
from importlib import import_module
from typing import NamedTuple

import pytest

from rota import Rota, current_job
from rota.execution import secrets
from support.patience import PATIENCE
from support.workers import eventually, working

KEY, OTHER = "made-up-" + "key-5512", "made-up-" + "key-7734"
log = logging.getLogger("shop")


class Login(NamedTuple):
    user: str
    password: str


class RefusedError(OSError):
    status = 401


@pytest.fixture
def app(store_url):
    with Rota(store_url, job_logs="all", defaults={"max_attempts": 1}) as app:
        yield app


def refuse(text):
    log.warning("asking with %s", text)
    current_job().progress(1, 2, f"asking with {text}")
    raise RefusedError(f"401 for {text}")


def stored_texts(job):
    [*_, attempt] = job.refresh().attempts()
    return [job.reason, attempt.failure.trace.splitlines()[-1], job.row.progress, job.logs()[0].text]


def assert_masked(job, caplog):
    assert ["[redacted]" in each and KEY not in each for each in stored_texts(job)] == [True] * 4
    for record in caplog.records:
        if record.name == "rota" and record.exc_info:
            assert KEY not in record.getMessage() + "".join(traceback.format_exception(*record.exc_info))


@pytest.mark.parametrize("source", ["argument", "default", "output", "step", "signal", "parent", "gather"])
def test_a_secret_is_removed_wherever_the_attempt_got_it(app, caplog, source):
    @app.task(keep_result=True)
    def login() -> Login:
        return Login("ada", KEY)

    @app.task(name="call")
    def call(api_key: str = KEY if source == "default" else "") -> None:
        job = current_job()
        if source == "step":
            job.step("login", lambda: {"accessToken": KEY})
        elif source == "signal":
            job.receive("token")
        elif source == "parent":
            [each.result() for each in job.after()]
        elif source == "gather":
            job.gather("logins", login, [()])
        refuse(KEY)

    if source == "output":
        job = call.enqueue(app.task(lambda: KEY, name="issue", keep_result=True).enqueue().output)
    else:
        job = call.using(after=login.enqueue()).enqueue(*[KEY] * (source == "argument"))
    if source == "signal":
        job.signal("token", KEY)
    app.drain()
    assert_masked(job, caplog)


def test_values_past_the_bound_on_memory_still_count(app, caplog, monkeypatch):
    monkeypatch.setattr(secrets, "_MAX_UNREAD_CHARACTERS", 1)
    job = app.task(lambda: refuse(current_job().step("token", lambda: KEY)), name="call").enqueue()
    app.drain()
    assert_masked(job, caplog)


@pytest.mark.parametrize("raises", [True, False])
def test_an_item_of_a_batch_loses_the_secrets_of_the_others(app, raises):
    @app.batch(size=2, wait=0)
    def push(messages: list[dict[str, str]]):
        error = OSError(f"400 for {messages}")
        if raises:
            raise error
        return [error, error]

    jobs = [push.enqueue({"token": each}) for each in (KEY, OTHER)]
    app.drain()
    assert {job.refresh().reason for job in jobs} == {"400 for [{'token': '[redacted]'}, {'token': '[redacted]'}]"}


def test_a_worker_masks_the_note_and_the_log_of_a_running_job(app):
    @app.task
    def call(api_key: str) -> None:
        with suppress(RefusedError):
            refuse(api_key)
        eventually(lambda: seen)

    seen = []
    with working(app):
        job = call.enqueue(KEY)
        eventually(lambda: job.refresh().row.progress and job.logs())
        seen += [job.row.progress, job.logs()[0].text]
    assert ["asking with [redacted]" in each for each in seen] == [True, True]


def test_hooks_and_log_handlers_get_a_masked_exception_and_the_retry_policy_the_original(app, caplog):
    whole = []

    @app.task(max_attempts=2, retry=lambda _attempt, error: whole.append(str(error)))
    def call(api_key: str, cvv: int) -> None:
        error = RefusedError(f"401 for {cvv}")
        error.add_note(api_key)
        raise error from ExceptionGroup("both", [KeyError(api_key)])

    call.on_failure(lambda _job, failure: whole.append(failure.error.__notes__[0]))
    job = call.enqueue(KEY, 737)
    app.drain()
    [record] = caplog.records
    kind, error, _ = record.exc_info
    assert (kind, isinstance(error, RefusedError), error.status, str(error)) == (RefusedError, True, 401, "401 for [redacted]")
    assert error.__cause__.exceptions[0].args == ("[redacted]",)
    assert KEY not in repr(vars(error)) + repr(error.__cause__.args)
    assert "KeyError: '[redacted]'" in (printed := "".join(traceback.format_exception(error)))
    assert KEY not in printed
    assert (whole, job.refresh().reason) == (["401 for 737", KEY], "401 for [redacted]")


def test_the_masked_attributes_of_a_logged_exception_keep_their_types(app, caplog):
    @app.task
    def call(api_key: str) -> None:
        error = RefusedError("down")
        error.body = OrderedDict(code=7, command=["curl", api_key], stderr=(b"\xff " + api_key.encode(),))
        error.circle = [api_key]
        error.circle.append(error.circle)
        raise error

    call.enqueue(KEY)
    app.drain()
    error = caplog.records[0].exc_info[1]
    assert error.body == {"code": 7, "command": ["curl", "[redacted]"], "stderr": (b"\xff [redacted]",)}
    assert KEY not in repr(error.circle)


def printed_with_variables(record):
    report = traceback.TracebackException(*record.exc_info, capture_locals=True)
    return "".join(report.format())


@pytest.mark.parametrize("culprit", ["task", "policy", "on_failure", "on_success"])
def test_the_logged_exception_of_a_job_with_a_secret_has_frames_without_variables(app, caplog, culprit):
    def fail(*seen):
        try:
            refuse("someone")
        except RefusedError as error:
            raise RefusedError("down") from ExceptionGroup("all", [error])

    @app.task(max_attempts=2, retry=(lambda *_: fail(KEY)) if culprit == "policy" else "1h", keep_result=True)
    def call(login: dict[str, str]) -> dict[str, str]:
        return {"token": KEY} if culprit == "on_success" else fail(login)

    if culprit.startswith("on_"):
        getattr(call, culprit)(lambda _job, _outcome: fail(KEY))
    call.enqueue({} if culprit == "on_success" else {"token": KEY})

    def print_at_once(record):  # a task's variables are freed after its record is handled
        record.printed = record.exc_info and printed_with_variables(record)
        return True

    with caplog.filtering(print_at_once):
        app.drain()
    records = [each for each in caplog.records if each.exc_info]
    assert len(records) == (2 if culprit == "on_failure" else 1)
    for record in records:
        assert isinstance(record.exc_info[1], RefusedError)
        assert 'raise RefusedError("down")' in (printed := record.printed)
        assert KEY not in printed + "".join(traceback.format_exception(record.exc_info[1]))
        assert "text = 'someone'" not in printed
        assert record.exc_info[2].tb_lasti >= 0  # Django's error mail fails otherwise


def test_a_job_without_a_secret_logs_its_own_exception(app, caplog):
    error = RefusedError("down")

    @app.task
    def call(user: str, token: str | None = None) -> None:
        raise error

    call.enqueue("ada")
    app.drain()
    assert caplog.records[0].exc_info[1] is error


def test_a_logged_traceback_hides_source_that_quotes_a_secret(app, caplog):
    @app.task
    def call(api_key: str, token_type: str) -> None:
        refuse(len("written-in-the-source"))

    call.enqueue("written-in-the-" + "source", "RefusedError")  # a doubtful secret hides no source
    app.drain()
    printed = printed_with_variables(caplog.records[-1])
    assert ("in call" in printed, "written-in" in printed, "raise RefusedError" in printed) == (True, False, True)


def test_an_error_that_rota_logs_outside_a_job_has_no_variables(caplog):
    def store(api_key):
        raise RefusedError("full")

    try:
        store(KEY)
    except RefusedError:
        logging.getLogger("rota").exception("a batch of outcomes could not be stored")
    printed = printed_with_variables(caplog.records[0])
    assert ("in store" in printed, KEY in printed) == (True, False)


def test_a_replay_raises_a_saved_error_whole_and_masks_it_under_other_arguments(app, caplog):
    caught = []

    @app.task
    def call(api_key: str) -> None:
        try:
            current_job().using(max_attempts=2, retry="0s").step("ask", lambda: refuse(api_key))
        except RefusedError as error:
            caught.append(str(error))
            current_job().step("note", lambda: None)
            raise

    job = call.enqueue(KEY)
    app.drain()
    assert app.store.set_arguments(job.id, job.row.args, job.row.args.replace(KEY, OTHER), key=None, fair=None)
    job.retry()
    app.drain()
    assert caught == [f"401 for {KEY}"] * 2
    assert KEY not in repr([job.refresh().attempts(), job.steps(), job.logs()])
    assert KEY not in repr([record.getMessage() for record in caplog.records if record.name == "rota"])


@pytest.mark.slow
def test_a_worker_learns_the_secrets_of_an_isolated_tasks_steps(tmp_path, monkeypatch, caplog):
    monkeypatch.setenv("ROTA_URL", f"sqlite:///{tmp_path}/jobs.db")
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "secret_steps.py").write_text(
        "from execution.test_secrets import KEY, Rota, current_job, refuse\n"
        "app = Rota(job_logs='all')\n"
        "@app.task(isolated=True, max_attempts=1)\n"
        "def call(): refuse(current_job().step('token', lambda: KEY))\n"
    )
    tasks = import_module("secret_steps")
    with tasks.app as app, working(app):
        job = tasks.call.enqueue().wait(PATIENCE)
        assert_masked(job, caplog)
