"""Each job's own log: what is captured, when it is saved, and how it is shown."""

import json
import logging
import sys
from contextlib import closing
from sqlite3 import connect

import loguru
import pytest
import structlog
from click.testing import CliRunner

from dashboard.shop import client_of
from rota import Blueprint, ConfigError, Rota, StoreError, current_job
from rota.cli.commands.jobs.logs import logs
from rota.execution.attempt import Attempt
from rota.execution.logs.capture import AttemptLog
from rota.execution.logs.saver import LogSaver
from rota.testing.contract.helpers import join, running
from rota.worker import Worker
from support.workers import eventually, working
from worker import logging_tasks

log = logging.getLogger("shop")


@pytest.fixture
def app(store_url):
    with Rota(store_url, job_logs="all") as app:
        yield app


def texts(job, attempt=None):
    return [line.text for line in job.logs(attempt)]


def command(app, *arguments):
    if app.url == "memory://":
        pytest.skip("a command cannot open another app's store in memory")
    result = CliRunner().invoke(logs, [*arguments, "--url", app.url], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.stdout


def test_interleaved_jobs_keep_only_their_own_lines(store_url, capsys, caplog):
    logging_tasks.app.url, stdout = store_url, sys.stdout
    with logging_tasks.app as app:
        jobs = [(logging_tasks.in_thread, logging_tasks.on_loop)[n % 2].enqueue(n) for n in range(18)]
        jobs += [logging_tasks.in_process.enqueue(18), logging_tasks.in_process.enqueue(19, crash=True)]
        assert Worker(app, burst=True).run() == 0
        assert [texts(job) for job in jobs] == [[f"first {n}", f"last {n}"] for n in range(20)]
    assert (caplog.text.count("first "), capsys.readouterr().out.count("last"), sys.stdout) == (20, 18, stdout)


def test_a_running_job_is_followed_to_its_end(app, go, monkeypatch):
    monkeypatch.setattr("rota.worker.logs.SAVE_INTERVAL", 0.02)
    monkeypatch.setattr("rota.cli.commands.jobs.logs._POLL_INTERVAL", 0.01)

    def slow():
        log.warning("waiting")
        print("an embedded worker leaves stdout alone")
        go.wait()
        log.warning("done")

    kept = app.task(name="kept")(slow).enqueue()
    discarded = app.task(name="other", job_logs="failed")(slow).enqueue()
    with working(app):
        eventually(lambda: texts(kept) == texts(discarded) == ["waiting"])
        assert "waiting" in client_of(app).get(f"/jobs/{kept.id}").text.partition('id="current"')[2]
        read = type(app.store).logs
        monkeypatch.setattr(type(app.store), "logs", lambda *arguments: (read(*arguments), go.set())[0])
        followed = command(app, kept.id, "--follow", "--json")
        assert [json.loads(line)["text"] for line in followed.splitlines() if line.startswith("{")] == ["waiting", "done"]
        assert texts(discarded.wait()) == []


def test_a_task_overrides_the_app_that_includes_it(app):
    def flaky():
        print("attempt", current_job().attempt)
        assert current_job().attempt == 2

    tasks = Blueprint()
    declared = [tasks.task(name=str(mode), job_logs=mode, retry="0s")(flaky) for mode in (None, "failed", "off")]
    app.include(tasks)
    jobs = [task.enqueue() for task in declared]
    app.drain()
    assert [texts(job) for job in jobs] == [["attempt 1", "attempt 2"], ["attempt 1"], []]
    assert texts(jobs[0], attempt=2) == ["attempt 2"]
    assert command(app, jobs[0].id[-8:], "--attempt", "2").count("stdout: attempt") == 1
    assert "job_logs=" in client_of(app).get(f"/jobs/{jobs[2].id}").text
    with pytest.raises(ConfigError, match="job_logs=True: pass 'all'"):
        app.task(job_logs=True)


def test_an_endless_printer_keeps_its_beginning_and_end(app):
    @app.task
    def chatter():
        print("é" * 100_000)
        for n in range(2, 5_001):
            print(n)

    job = chatter.enqueue()
    app.drain()
    first, *rest = texts(job)
    [note] = [text for text in rest if not text.isdigit()]
    assert (first, rest[0], rest[-1], note) == ("é" * 2_000 + "…", "2", "5000", f"{5_000 - len(rest):,} lines omitted")
    assert len(app.store.logs(job.id)[0].data) < 70_000


def test_a_record_is_kept_once_and_as_its_handlers_leave_it(app, monkeypatch):
    @app.task
    def report():
        handler = logging.StreamHandler(sys.stdout)
        handler.addFilter(lambda record: setattr(record, "msg", record.msg.replace("4111", "****")) or True)
        monkeypatch.setattr(log, "handlers", [handler])
        monkeypatch.setattr(log, "propagate", False)
        log.error("card 4111\0", exc_info=KeyError("cause"))
        log.error("%d", "not a number")

    job = report.enqueue()
    app.drain()
    assert texts(job) == ["card ****\\x00\nKeyError: 'cause'", "cannot format log record (TypeError): '%d'"]


def run(app, function):
    job = app.task(name="task")(function).enqueue()
    app.drain()
    assert job.refresh().status == "succeeded"
    return job


def test_a_stream_that_was_taken_earlier_is_copied_without_its_colours(app, capsys):
    stream = sys.stderr
    job = run(app, lambda: stream.writelines(["\x1b[1;32mgreen\x1b[0m", " light\n"]))
    assert [(line.logger, line.text) for line in job.logs()] == [("stderr", "green light")]
    assert (capsys.readouterr().err, "write" in vars(stream)) == ("\x1b[1;32mgreen\x1b[0m light\n", False)


def test_a_record_of_loguru_is_kept_once_whatever_its_sinks(app, tmp_path):
    def task():
        pin = "x1y2"
        loguru.logger.bind(order=7).warning("late")
        loguru.logger.warning("late")
        with loguru.logger.catch():
            int(pin[2:] + "!")

    targets = (sys.stderr, tmp_path / "log", lambda message: log.warning(message))
    sinks = [loguru.logger.add(target) for target in targets]
    try:
        first, second, error = run(app, task).logs()
    finally:
        for sink in sinks:
            loguru.logger.remove(sink)
    assert (first.level, first.logger, first.text, second.text) == ("WARNING", __name__, "late order=7", "late")
    assert (error.level, "ValueError" in error.text, "x1y2" in error.text) == ("ERROR", True, False)


@pytest.mark.parametrize("processors", [[], [structlog.processors.format_exc_info]])
def test_fields_and_the_traceback_of_structlog_are_kept(app, processors):
    events = structlog.wrap_logger(log, [*processors, structlog.stdlib.ProcessorFormatter.wrap_for_formatter])

    def task():
        log.warning("paid %d", 5, extra={"order": 7, "user": {"name": "ada", "api_key": "k-123456"}})
        try:
            {}["sku"]
        except KeyError:
            events.error("no stock", shelf="B", exc_info=True)

    paid, missing = texts(run(app, task))
    assert paid == "paid 5 order=7 user={'name': 'ada', 'api_key': '[redacted]'}"
    assert (missing.startswith("no stock shelf='B'\nTraceback"), missing.endswith("KeyError: 'sku'")) == (True, True)


def test_a_log_is_filtered_by_level_and_text_but_not_by_its_secrets(app):
    @app.task
    def login(password):
        for n in range(10):
            print("supplier", n)
        log.warning("the Supplier refused %s", password)
        log.error("gave up")

    job = login.enqueue("hunter2")
    app.drain()

    def found(*flags):
        return [line["text"] for line in json.loads(command(app, job.id, "--json", *flags))["lines"]]

    assert found("--level", "warning") == ["the Supplier refused [redacted]", "gave up"]
    assert (len(found("--search", "SUPPLIER")), found("--search", "hunter")) == (11, [])
    client = client_of(app)
    assert 'id="log-filter"' in client.get(f"/jobs/{job.id}").text
    page = client.get(f"/jobs/{job.id}", query_string={"level": "WARNING", "text": "supplier"}).text
    assert (page.count('class="entry'), "1 of 12 lines" in page, "refused" in page) == (1, True, True)


def test_a_log_is_shown_as_text_and_without_secret_arguments(app):
    @app.task
    def login(user, password, options):
        print("<b>\x1b[2J", user, repr(password), options)
        print("x" * 3_992, password)

    job = login.enqueue("ada", "hunter2\\hunter2", {"api_key": ["k-123456"], "cvv": 737})
    app.drain()
    page = client_of(app).get(f"/jobs/{job.id}").text
    assert "&lt;b&gt;\\x1b[2J ada &#39;[redacted]&#39;" in page
    for shown in (page, command(app, job.id), command(app, job.id, "--json")):
        assert [text for text in ("hunter", "k-123456", " 737}", "\x1b") if text in shown] == []


def test_a_log_hides_secret_bytes_and_all_lines_of_a_job_whose_secrets_are_unknown(app):
    @app.task
    def sign(secret: bytes):
        print(secret, secret.decode())

    @app.task
    def summarized(secret_envelope):
        print("hunter2")

    jobs = [sign.enqueue(b"hunter2"), summarized.enqueue('{"body": "gAQ="}')]
    app.drain()
    assert [("hunter2" in texts(job)[0], "hunter2" in command(app, job.id)) for job in jobs] == [(True, False)] * 2


def test_a_job_succeeds_although_its_log_cannot_be_saved(app, monkeypatch, caplog):
    def full(*_):
        raise StoreError("out of memory")

    owner = next(each for each in type(app.store).__mro__ if "save_logs" in vars(each))
    monkeypatch.setattr(owner, "save_logs", full)
    with working(app):
        assert app.task(name="greet")(lambda: log.warning("hello")).enqueue().wait().status == "succeeded"
    assert "the logs of jobs cannot be saved, and may be lost: out of memory" in caplog.text


def test_a_worker_sweeps_the_logs_that_an_earlier_release_left(jobs_db, monkeypatch):
    app = Rota(f"sqlite:///{jobs_db}", job_logs="all")
    monkeypatch.setattr("rota.worker.logs.SAVE_INTERVAL", 0.005)
    monkeypatch.setattr("rota.worker.logs._SWEEP_SIZE", 1)
    greet = app.task(name="greet")(lambda: print("hello"))
    kept, gone = greet.enqueue(), greet.enqueue()
    app.drain()
    with closing(connect(jobs_db)) as database, database:
        database.execute("delete from rota_history where id = ?", [gone.id])
    with app, working(app):
        eventually(lambda: not app.store.logs(gone.id))
        assert texts(kept) == ["hello"]


def test_terminal_codes_and_the_frames_of_nested_progress_bars_are_dropped(app):
    link = "\x1b[?25l\x1b]8;id=1;https://example.org\x1b\\link\x1b]8;;\x1b\\\n"
    bars = "\n\rinner 1/2\x1b[A\n\rinner 2/2\x1b[A\n\r   \x1b[A\router 1/1\n"
    job = run(app, lambda: print(link, "outer 0/1", bars, "\x1b[?25h", sep="", end=""))
    assert texts(job) == ["link", "outer 0/1", "outer 1/1"]


def test_a_field_that_cannot_be_shown_neither_fails_the_job_nor_hides_the_message(app):
    def task():
        loguru.logger.bind(n=10**5000).warning("first")
        log.warning("%s", "second", extra={"n": 10**5000})

    sink = loguru.logger.add(lambda _: None)
    try:
        job = run(app, task)
    finally:
        loguru.logger.remove(sink)
    assert texts(job) == [f"{each} (cannot format its fields: ValueError)" for each in ("first", "second")]


def test_a_handler_that_skips_the_frames_of_logging_finds_the_caller(app, monkeypatch):
    callers = []

    class Intercept(logging.Handler):
        def emit(self, record):
            frame = sys._getframe(1)
            # Another test may have started Sentry, which wraps the same method.
            while frame.f_code.co_filename == logging.__file__ or frame.f_globals["__name__"].startswith("sentry_sdk"):
                frame = frame.f_back
            callers.append(frame.f_globals["__name__"])

    monkeypatch.setattr(log, "handlers", [Intercept()])
    assert (texts(run(app, lambda: log.warning("late"))), callers) == (["late"], [__name__])


def test_a_long_line_displaces_as_many_short_ones_as_it_needs(app):
    job = run(app, lambda: print(*range(2_000), *["x" * 3_000] * 30, sep="\n"))
    assert texts(job)[-16].endswith("lines omitted")
    assert texts(job)[-15:] == ["x" * 3_000] * 15


def test_a_secret_is_hidden_whole_although_another_is_its_beginning(app):
    @app.task
    def login(accounts):
        print(*(account["password"] for account in accounts))

    job = login.enqueue([{"password": "hunter"}, {"password": "hunter-two"}, {"password": "third"}])
    app.drain()
    assert [line["text"] for line in json.loads(command(app, job.id, "--json"))["lines"]] == [" ".join(["[redacted]"] * 3)]


def logging_attempts(app, workers):
    """Return an attempt for each of these worker ids, whose log has its job's id."""
    task = app.task(name="tests.task")(lambda: None)
    attempts = []
    for worker in workers:
        attempts.append(attempt := Attempt(running(app.store, worker), task, worker))
        attempt.log = AttemptLog("all")
        attempt.log.add("INFO", "shop", attempt.job.id)
    return attempts


def test_logs_are_saved_under_the_worker_id_that_claimed_each_job(app):
    old, new = join(app.store), join(app.store)
    attempts = logging_attempts(app, [old, new, new, old])
    LogSaver(app.store).save_running(attempts)
    assert [texts(app.get(each.job.id)) for each in attempts] == [[each.job.id] for each in attempts]


def test_logs_are_saved_in_several_requests_and_again_after_one_fails(app, monkeypatch):
    monkeypatch.setattr("rota.execution.logs.saver._BATCH_CHARACTERS", 100)
    attempts = logging_attempts(app, [join(app.store)] * 5)
    sizes = []
    save = type(app.store).save_logs

    def fail_second(store, worker, rows):
        sizes.append(len(rows))
        if len(sizes) == 2:
            raise StoreError("out of memory")
        save(store, worker, rows)

    monkeypatch.setattr(type(app.store), "save_logs", fail_second)
    saver = LogSaver(app.store)
    for _ in range(3):
        saver.save_running(attempts)
    assert [texts(app.get(each.job.id)) for each in attempts] == [[each.job.id] for each in attempts]
    assert sizes == [2, 2, 2, 2, 1]
