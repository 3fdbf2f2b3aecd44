"""`rota top`: a snapshot in each format, and the live view on a real terminal."""

from __future__ import annotations

import os
import pty
import re
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from cli.conftest import Call, Shop, command, environment, on_terminal
from rota import Limit, Rota
from rota.cli.commands.top.command import render_frame
from rota.cli.commands.top.render import render_snapshot
from rota.cli.commands.top.snapshot import take_snapshot
from support import warm
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually, working

pytestmark = pytest.mark.slow

GLANCE = {"at", "store", "window", "took", "rates", "queues", "workers", "limits", "failures"}
ANSI = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")


@pytest.mark.all_stores
def test_a_snapshot_reports_queues_workers_limits_and_failures(shop: Shop, call: Call) -> None:
    @shop.app.task(name="shop.call", queue="calls", rate=Limit("1/h", name="partner"))
    def partner() -> None: ...

    partner.enqueue_many([()] * 3)
    shop.app.drain()
    shop.greet.enqueue("Eve")
    shop.app.pause("bills", by="Bob")
    with working(shop.app, queues=["nothing"], name="idler"):
        eventually(shop.app.workers)
        output = call("top", "--once")
    lines = [line.split() for line in output.splitlines()]
    rows = {line[0]: line for line in lines if line}
    assert rows["QUEUE"] == ["QUEUE", "SCHEDULED", "QUEUED", "HELD", "RUNNING", "OLDEST", "IN/S", "OUT/S", "PAUSED"]
    assert rows["mail"][1:5] == ["1", "1", "-", "-"]
    assert rows["calls"][3] == "2"
    assert "by Bob" in " ".join(rows["bills"])
    assert rows["WORKER"] == ["WORKER", "QUEUES", "JOBS", "SLOTS", "DONE/S", "FAILED/S", "LEASE"]
    assert rows["idler"][1:4] == ["nothing", "-", "8"]
    assert rows["partner"] == ["partner", "-", "?", "0", "2"]
    assert [line[5:] for line in lines if "shop.bill" in line] == [["order", each, "was", "refunded"] for each in "21"]


def test_a_snapshot_as_json_has_the_documented_fields(shop: Shop, call: Call) -> None:
    snapshot = call.json("top", "--interval", "60s")
    assert set(snapshot) == GLANCE
    mail = next(queue for queue in snapshot["queues"] if queue["name"] == "mail")
    assert {name: round(60 * rate) for name, rate in mail["rates"].items()} == {
        "enqueued": 4,
        "succeeded": 1,
        "failed": 0,
        "cancelled": 1,
    }
    whole = {"enqueued": 6, "succeeded": 1, "failed": 2, "cancelled": 1}
    assert {name: round(60 * rate) for name, rate in snapshot["rates"].items()} == whole
    assert {failure["task"] for failure in snapshot["failures"]} == {"shop.bill"}
    assert (snapshot["window"], snapshot["limits"]) == (60.0, [])


def test_top_does_not_count_cancelled_jobs_as_failed(shop: Shop, call: Call) -> None:
    assert "<0.1 failed, <0.1 cancelled (over 60 s)" in call("top", "--once", "--interval", "60s")
    shop.app.purge(failed=0)
    assert ", 0 failed, <0.1 cancelled" in call("top", "--once", "--interval", "60s")


def test_an_empty_store_has_a_snapshot(call: Call) -> None:
    assert "0 workers, 0 slots; 0 running, 0 due" in call("top", "--once")
    assert call.json("top")["queues"] == []


@pytest.mark.all_stores
def test_a_due_scheduled_job_counts_as_waiting_before_it_is_promoted(url: str, call: Call) -> None:
    with Rota(url) as app:
        app.named("t").using(delay=0.01).enqueue()
    assert eventually(lambda: "0 running, some due, the oldest waits" in call("top", "--once"))


def test_an_interval_that_would_keep_the_store_busy_is_refused(call: Call) -> None:
    assert "use 0.2 s or more" in call.result("top", "--interval", "10ms").stderr
    call("top", "--interval", "10ms", status=2)


@pytest.fixture
def crowded(url: str) -> Iterator[Rota]:
    """An app with more queues and failures than a screen has lines, under long names."""
    with Rota(url) as app:

        @app.task(name="shop.with.a.rather.long.name.that.goes.on.and.on", max_attempts=1)
        def fail(number: int) -> None:
            raise ValueError(f"number {number} could not be done for a reason that takes many words to tell")

        fail.enqueue_many([(number,) for number in range(30)])
        app.drain()
        for number in range(40):
            fail.using(queue=f"a queue with quite a long name, {number}").enqueue(number)
        yield app


@pytest.mark.parametrize(("width", "height"), [(80, 24), (80, 12), (200, 60), (60, 10), (40, 5)])
def test_a_frame_fits_the_screen(crowded: Rota, width: int, height: int) -> None:
    lines = render_frame(take_snapshot(crowded, 5.0), width, height).plain.splitlines()
    assert len(lines) <= height
    assert width < 80 or max(len(line) for line in lines) <= width
    assert lines[-1] == "q quits"


def test_every_section_is_visible_at_80_columns(crowded: Rota) -> None:
    text = ANSI.sub("", "\n".join(render_snapshot(take_snapshot(crowded, 5.0), 80, 24)))
    assert re.search(r"^QUEUE .* IN/S  OUT/S", text, re.MULTILINE)
    assert re.search(r"^… and \d+ queues more$", text, re.MULTILINE)
    assert re.search(r"ago  [0-9a-f]{12}  shop\.with", text)
    assert re.search(r"^… and 13 failures more$", text, re.MULTILINE)


def test_a_snapshot_is_truncated_to_the_terminals_width(crowded: Rota, url: str, tmp_path: Path) -> None:
    output = ANSI.sub("", on_terminal("top", "--once", cwd=tmp_path, env=environment(ROTA_URL=url), columns=80))
    assert max(len(line) for line in output.splitlines()) <= 80


class Screen:
    """A command on a terminal of its own, which somebody looks at and types on."""

    def __init__(self, *args: str, cwd: Path, env: dict[str, str]) -> None:
        self._ours, theirs = pty.openpty()
        size = {"COLUMNS": "80", "LINES": "24", "TERM": "xterm-256color"}
        self.process = warm.Popen(command(*args), cwd=cwd, env=env | size, stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)
        self.shown = ""
        self._reader = threading.Thread(target=self._read, name="screen")
        self._reader.start()

    def _read(self) -> None:
        while True:
            try:
                part = os.read(self._ours, 65_536)
            except OSError:  # the other end is closed
                return
            if not part:
                return
            self.shown += part.decode(errors="replace")

    def type(self, keys: str) -> None:
        os.write(self._ours, keys.encode())

    def close(self) -> None:
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self._reader.join(PATIENCE)
        os.close(self._ours)


@contextmanager
def screen(*args: str, cwd: Path, url: str) -> Iterator[Screen]:
    shown = Screen(*args, cwd=cwd, env=environment(ROTA_URL=url))
    try:
        yield shown
    finally:
        shown.close()


def test_the_live_view_is_redrawn_until_q_is_pressed(shop: Shop, url: str, tmp_path: Path) -> None:
    with screen("top", "--interval", "200ms", cwd=tmp_path, url=url) as live:
        eventually(lambda: "mail" in live.shown)
        shop.greet.using(queue="a long name, " * 5 + "to be cut").enqueue("Eve")
        eventually(lambda: re.search(r"…[a-z, ]*be cut", live.shown))
        shop.greet.using(queue="a new one").enqueue("Eve")
        eventually(lambda: "a new one" in live.shown)
        live.type("xq")
        assert live.process.wait(60) == 0


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_ctrl_c_ends_the_live_view(shop: Shop, url: str, tmp_path: Path) -> None:
    with screen("top", cwd=tmp_path, url=url) as live:
        eventually(lambda: "mail" in live.shown)
        live.process.send_signal(2)
        assert live.process.wait(60) == 130


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_snapshots_written_to_a_pipe_are_plain_text(shop: Shop, url: str, tmp_path: Path) -> None:
    with warm.Popen(
        command("top", "--interval", "200ms"), cwd=tmp_path, env=environment(ROTA_URL=url), stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None
        seen: list[str] = []
        for line in iter(process.stdout.readline, ""):
            assert "\x1b" not in line
            seen += [line] if line.startswith("mail") else []
            if len(seen) == 2:
                break
        process.terminate()


def test_the_live_view_survives_a_store_outage(tmp_path: Path) -> None:
    server = PostgresServer()
    try:
        server.start()
        with server.tables() as url:
            with Rota(url) as app:
                app.named("shop.greet").using(queue="mail").enqueue("Ada")
            with screen("top", "--interval", "200ms", cwd=tmp_path, url=url) as live:
                eventually(lambda: "mail" in live.shown)
                server.stop("immediate")
                eventually(lambda: "the store is unavailable" in live.shown)
                server.start()
                with Rota(url) as app:
                    app.named("shop.greet").using(queue="afterwards").enqueue("Ada")
                eventually(lambda: "afterwards" in live.shown)
                live.type("q")
                assert live.process.wait(60) == 0
    finally:
        server.close()
