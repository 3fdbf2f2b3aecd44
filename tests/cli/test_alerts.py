"""`rota check --watch` against a local webhook and mail server."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from email import message_from_bytes, policy
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from shutil import copyfile
from threading import Event, Thread
from typing import Any

import pytest
import requests
from aiosmtpd.controller import Controller

from cli.conftest import Call, command, environment
from rota import Rota
from rota._utils.clock import SECOND
from rota.admin.health.alerts.messages import Message, compose
from rota.admin.health.alerts.rules import AlertState, Policy, evaluate
from rota.admin.health.alerts.state_file import StateFile
from rota.admin.health.alerts.targets import DeliveryFailed, Ping, Target
from rota.admin.health.alerts.watcher import Watcher
from rota.admin.health.problems.kinds import Problem, ProblemKind
from support import warm
from support.redis_servers import free_port
from support.workers import eventually

pytestmark = pytest.mark.filterwarnings("ignore:.imghdr. is deprecated")  # Apprise imports it

LONG_AGO = datetime(2020, 1, 1, tzinfo=UTC)
NAME = "@everyone <!channel> <@123> <at>Ada</at> <b>b</b> [x](y) **z**\r\nBcc: eve@example.com"
OUTAGE = Problem(ProblemKind.FAILING, "it fails: hunter2", job="j1", redacted=f"{NAME} fails")


class Webhook(HTTPServer):
    """Records the requests that it accepts, by path."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.received: list[tuple[str, Any]] = []
        self.failing: set[str] = set()
        self.reply = b""

    def at(self, path: str) -> list[Any]:
        return [body for each, body in self.received if each == path]

    def wait_for_rounds(self) -> None:
        before = len(self.at("/ping"))
        eventually(lambda: len(self.at("/ping")) >= before + 3)


class Handler(BaseHTTPRequestHandler):
    server: Webhook

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        if accepted := self.path not in self.server.failing:
            self.server.received.append((self.path, body))
        self.send_response(200 if accepted else 500)
        self.end_headers()
        self.wfile.write(self.server.reply)

    do_GET = do_POST

    def log_message(self, *args: Any) -> None:
        pass


@pytest.fixture
def hook(monkeypatch: pytest.MonkeyPatch) -> Iterator[Webhook]:
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    for name in ("ROTA_NOTIFY", "ROTA_PING", "ROTA_DASHBOARD_URL"):
        monkeypatch.delenv(name, raising=False)
    with Webhook() as server:
        thread = Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


@pytest.fixture
def app(tmp_path: Path, sqlite_tables: Path) -> Iterator[Rota]:
    with Rota(f"sqlite:///{copyfile(sqlite_tables, tmp_path / 'jobs.db')}") as app:
        app.store.open()
        yield app


@contextmanager
def watching(arguments: list[str], hook: Webhook, folder: Path) -> Iterator[None]:
    env = environment(
        ROTA_NOTIFY=f"json://{hook.address}/s3cret", ROTA_PING=f"http://{hook.address}/ping", XDG_STATE_HOME=str(folder)
    )
    with (
        (folder / "log").open("a") as log,
        warm.Popen([*arguments, "--watch", "50ms", "--for", "0"], cwd=folder, env=env, stdout=log, stderr=log) as process,
    ):
        try:
            yield
            process.terminate()
            assert process.wait(60) == 0
        finally:
            process.kill()


def watcher(
    app: Rota,
    check: Callable[[Rota], list[Problem]],
    hook: Webhook,
    state: Path,
    timeout: float = 60,
    paths: Sequence[str] = "ab",
) -> Watcher:
    return Watcher(
        {"": app},
        check,
        timeout=timeout,
        policy=Policy(0, SECOND),
        compose=partial(compose, host="web1", dashboard=None),
        targets=[Target(f"json://{hook.address}/{path}", number) for number, path in enumerate(paths, 1)],
        ping=Ping(f"http://{hook.address}/ping"),
        file=StateFile(state),
    )


def message(*problems: Problem) -> Message:
    _, changes = evaluate(AlertState(), {"shop": problems}, Policy(0, SECOND), 0)
    assert changes is not None
    return compose(changes, "web1", "https://example.com/rota")


def test_an_outage_is_sent_once_across_a_restart_and_then_resolved(app: Rota, hook: Webhook, tmp_path: Path) -> None:
    job = app.named("greet").using(run_at=LONG_AGO).enqueue()
    (tmp_path / "shop.py").write_text(
        f"import logging, rota\nlogging.basicConfig(level=logging.DEBUG)\napp = rota.Rota({app.url!r})"
    )
    arguments = command("check", "--store", "shop=shop:app", "--store", f"down=redis://:s3cret@127.0.0.1:{free_port()}")
    with watching(arguments, hook, tmp_path):
        hook.wait_for_rounds()
    with watching(arguments, hook, tmp_path):
        hook.wait_for_rounds()
        [alert] = hook.at("/s3cret")
        job.cancel()
        eventually(lambda: len(hook.at("/s3cret")) == 2)
    assert "CRITICAL unserved-queue in shop: no worker is alive" in alert["message"]
    assert "CRITICAL unavailable in down" in alert["message"]
    assert hook.at("/s3cret")[1]["title"].endswith("resolved: unserved-queue in shop")
    [state] = (tmp_path / "rota").glob("alerts-*")
    assert "notified target 1" in (tmp_path / "log").read_text()
    assert "s3cret" not in (tmp_path / "log").read_text() + state.read_text() + json.dumps(alert)


SIGNAL_AS_A_POOL_STARTS = """
import signal, threading, time, rota
app = rota.Rota("sqlite:///jobs.db")
start = threading.Thread.start

def start_and_signal(thread):
    start(thread)
    if thread.name.startswith({thread!r}):
        signal.raise_signal(signal.SIGTERM)
        time.sleep({hang})

threading.Thread.start = start_and_signal
"""


@pytest.mark.slow
@pytest.mark.parametrize(("thread", "hang"), [("ThreadPoolExecutor", 0), ("rota-store", 3600)])
def test_sigterm_ends_a_watcher_that_is_sending_or_hung(
    app: Rota, hook: Webhook, tmp_path: Path, thread: str, hang: int
) -> None:
    app.named("greet").using(run_at=LONG_AGO).enqueue()
    (tmp_path / "shop.py").write_text(SIGNAL_AS_A_POOL_STARTS.format(thread=thread, hang=hang))
    arguments = command("check", "--app", "shop:app", "--watch", "50ms", "--for", "0", "--state", "state")
    env = environment(ROTA_NOTIFY=f"json://{hook.address}/a")
    warm.run(arguments, cwd=tmp_path, env=env, timeout=60, check=True)
    assert len(hook.at("/a")) == (0 if hang else 1)


@pytest.mark.slow
def test_the_watcher_runs_from_manage_py(app: Rota, hook: Webhook, tmp_path: Path) -> None:
    app.named("greet").using(run_at=LONG_AGO).enqueue()
    tasks = {"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": {"url": app.url}}}
    (tmp_path / "settings.py").write_text(f"SECRET_KEY = 'x'\nINSTALLED_APPS = ['rota.django']\nTASKS = {tasks}")
    with watching([sys.executable, "-m", "django", "rota", "--settings", "settings", "check"], hook, tmp_path):
        hook.wait_for_rounds()
    assert [alert["title"].split(": ", 1)[1] for alert in hook.at("/s3cret")] == ["critical: unserved-queue"]


def test_a_failed_target_alone_is_retried_in_order_and_stops_the_ping(
    app: Rota, hook: Webhook, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    hook.failing = {"/a"}
    for problems in ([OUTAGE], []):
        watcher(app, lambda _, found=problems: found, hook, tmp_path / "state").run_round()
    assert [path for path, _ in hook.received] == ["/b", "/b"]
    assert "cannot notify target 1 (JSON)" in caplog.text
    hook.failing = set()
    watcher(app, lambda _: [], hook, tmp_path / "state").run_round()
    assert [path for path, _ in hook.received[2:]] == ["/a", "/a", "/ping"]
    assert [each["type"] for each in hook.at("/a")] == ["failure", "success"]


def test_a_hung_check_is_an_alert_and_the_rounds_go_on(app: Rota, hook: Webhook, tmp_path: Path) -> None:
    release = Event()
    hung = watcher(app, lambda _: release.wait(60) and [], hook, tmp_path / "state", timeout=0.05)
    try:
        hung.run_round()
        hung.run_round()
    finally:
        release.set()
    assert [path for path, _ in hook.received] == ["/a", "/b", "/ping", "/ping"]
    assert "unavailable" in hook.at("/a")[0]["title"]
    eventually(lambda: hung.run_round() or len(hook.at("/a")) == 2)


@pytest.mark.parametrize(("path", "logged"), [("file", "cannot read"), ("file/state", "cannot write")])
def test_a_bad_state_file_is_logged_and_causes_no_flood(
    app: Rota, hook: Webhook, tmp_path: Path, caplog: pytest.LogCaptureFixture, path: str, logged: str
) -> None:
    (tmp_path / "file").write_bytes(b'{"state": \xff')
    broken = watcher(app, lambda _: [OUTAGE], hook, tmp_path / path)
    broken.run_round()
    broken.run_round()
    assert len(hook.at("/a")) == 1
    assert caplog.text.count(logged) == 1


def test_mail_has_the_summary_as_text_and_no_added_header() -> None:
    mails = []

    class Inbox:
        async def handle_DATA(self, server: Any, session: Any, envelope: Any) -> str:
            mails.append(message_from_bytes(envelope.content, policy=policy.default))
            return "250 OK"

    server = Controller(Inbox(), "127.0.0.1", free_port(), ready_timeout=60)
    server.start()
    try:
        url = f"mailto://127.0.0.1:{server.port}?from=rota@example.com&to=ops@example.com&format=html"
        Target(url, 1).send(message(OUTAGE))
    finally:
        server.stop()
    [mail] = mails
    assert mail["Subject"] == "Rota on web1: critical: failing in shop"
    assert "Bcc" not in mail
    html = mail.get_body(["html"]).get_content().replace("\u200b", "").replace("&nbsp;", " ")
    assert "&lt;b&gt;" in html
    assert "Since 1970-01-01 00:00:00 UTC" in html
    assert "https://example.com/rota/stores/shop/jobs/j1" in html
    assert "hunter2" not in html


@pytest.mark.parametrize(
    "url",
    [
        "slack://T1/B2/C3",
        "slack://T1/B2/C3?format=markdown",
        f"discord://{'1' * 24}/{'t' * 64}",
        f"discord://{'1' * 24}/{'t' * 64}?format=markdown",
        "workflows://example.com/abc/def",
        "tgram://123456789:abcdefg_hijklmnop/100",
    ],
)
def test_names_mention_nobody_in_a_chat(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    payloads = []

    def send(self: Any, request: requests.PreparedRequest, **options: Any) -> requests.Response:
        payloads.append(json.dumps(json.loads(request.body or ""), ensure_ascii=False))
        response = requests.Response()
        response.status_code, response._content = 200, b"ok"
        return response

    monkeypatch.setattr(requests.Session, "send", send)  # nothing leaves this process
    Target(url, 1).send(message(OUTAGE))
    [payload] = payloads
    assert "**z**" not in payload or '"mrkdwn": false' in payload or '"parse_mode": "HTML"' in payload
    assert "everyone" in payload
    for markup in ("@everyone", "<!channel", "@123", "<at>", "<b>b", "[x](y)", "\\nBcc", "mention"):
        assert markup not in payload


def test_the_test_message_needs_no_store_and_reports_each_target(hook: Webhook) -> None:
    hook.failing = {"/s3cret"}
    urls = [f"--notify=json://{hook.address}/{path}" for path in ("s3cret", "b")]
    result = Call().result("check", "--test-notify", *urls)
    assert result.exit_code == 1
    assert "cannot notify target 1 (JSON)" in result.output
    assert "500" in result.output
    assert "s3cret" not in result.output
    assert hook.at("/b")[0]["title"].endswith("test message")


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ("--watch 1s --notify nothing://s3cret", "notification URL 1 is not valid"),
        ("--watch 1s --notify json://[s3cret", "notification URL 1 is not valid"),
        ("--watch 1s --notify=", "notification URL 1 is not valid"),
        ("--watch 1s --ping ftp://127.0.0.1/s3cret", "ping URL is not valid"),
        ("--watch 1s --ping http://127.0.0.1:s3cret", "ping URL is not valid"),
        ("--watch 1s --dashboard-url http://127.0.0.1/?token=s3cret", "dashboard URL is not valid"),
        ("--watch 1s --notify json://127.0.0.1/a json://127.0.0.1/s3cret", "repeat --notify"),
        ("extra", "unexpected extra argument"),
        ("--watch 0", "longer than zero"),
        ("--watch 1s --json", "--json only applies"),
        ("--for 0", "--for only applies when watching"),
        ("--test-notify", "nowhere to send"),
    ],
)
def test_bad_options_are_refused_without_quoting_a_url(hook: Webhook, arguments: str, error: str) -> None:
    result = Call().result("check", *arguments.split())
    assert result.exit_code != 0
    assert error in result.output
    assert "s3cret" not in result.output


def test_the_variables_do_not_affect_a_single_check(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("ROTA_NOTIFY", "ROTA_PING", "ROTA_DASHBOARD_URL"):
        monkeypatch.setenv(name, "invalid")
    assert "all is well" in Call()("check", "--url", app.url)


@pytest.mark.parametrize(("limit", "options", "messages"), [(32_768, "", 2), (500, "", 6), (500, "?format=html", 11)])
def test_problems_that_do_not_fit_go_into_further_messages(
    app: Rota, hook: Webhook, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: int, options: str, messages: int
) -> None:
    monkeypatch.setattr("apprise.plugins.custom_json.NotifyJSON.body_maxlen", limit)
    problems = [Problem(ProblemKind.FAILING, f"{'it fails ' * 9}t{n}!", task=f"t{n}") for n in range(11)]
    watcher(app, lambda _: problems, hook, tmp_path / "state", paths=[f"a{options}"]).run_round()
    bodies = [each["message"] for each in hook.at("/a")]
    assert (len(bodies), ["".join(bodies).count(f"t{n}!") for n in range(11)]) == (messages, [1] * 11)


def test_a_long_summary_keeps_its_subject_and_its_advice() -> None:
    summary = f"task mail fails: {'x' * 2_000}: retry it"
    body = message(Problem(ProblemKind.FAILING, summary, redacted=summary)).body
    assert ("task mail fails" in body, "retry it" in body, len(body) < 1_000) == (True, True, True)


def test_a_target_that_is_removed_no_longer_stops_the_ping(app: Rota, hook: Webhook, tmp_path: Path) -> None:
    hook.failing = {"/b"}
    watcher(app, lambda _: [OUTAGE], hook, tmp_path / "state").run_round()
    assert [path for path, _ in hook.received] == ["/a"]
    watcher(app, lambda _: [OUTAGE], hook, tmp_path / "state", paths="ac").run_round()
    assert [path for path, _ in hook.received] == ["/a", "/ping"]


def test_a_target_that_was_down_gets_only_the_newest_messages(
    app: Rota, hook: Webhook, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.admin.health.alerts.rules.MAX_UNDELIVERED", 1)
    hook.failing = {"/a"}
    watcher(app, lambda _: [OUTAGE], hook, tmp_path / "state", paths="a").run_round()
    hook.failing = set()
    watcher(app, lambda _: [], hook, tmp_path / "state", paths="a").run_round()
    assert [each["type"] for each in hook.at("/a")] == ["success"]


@pytest.mark.parametrize("reply", [b"OK (not found)", b"OK (rate limited)", b'{"ok":false,"msg":"Monitor not found"}'])
def test_a_ping_that_the_service_ignores_has_failed(hook: Webhook, reply: bytes) -> None:
    ping = Ping(f"http://{hook.address}/ping")
    for hook.reply in (b"OK", b'{"ok":true}'):
        ping.send()
    hook.reply = reply
    with pytest.raises(DeliveryFailed, match="ignored it"):
        ping.send()
