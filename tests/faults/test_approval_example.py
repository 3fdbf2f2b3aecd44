"""`examples/approval` in a browser, with a worker that is killed while it writes."""

import os
import re
import socket
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import httpx
import pytest

from rota import Rota

pytestmark = pytest.mark.slow

DRAFT = "Our autumn tea is back, and this year it comes in a tin that you can refill at the counter."


@contextmanager
def running(*arguments, environment, **options):
    command = [sys.executable, "-m", *arguments]
    with subprocess.Popen(command, env=os.environ | environment, cwd=Path(__file__).parents[2], **options) as process:
        try:
            yield
        finally:
            process.kill()


def test_each_side_effect_happens_once_across_a_kill_and_a_reload(page, tmp_path):
    from playwright.sync_api import expect

    url, outbox = f"sqlite:///{tmp_path / 'jobs.db'}", tmp_path / "outbox.txt"
    environment = {"ROTA_URL": url, "OUTBOX": str(outbox)}
    worker = ("rota", "worker", "--app", "examples.approval.tasks:app")
    with Rota(url) as app, socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as processes:
        app.migrate()
        site = f"http://127.0.0.1:{listener.getsockname()[1]}"
        fd = listener.fileno()
        server = ("uvicorn", "examples.approval.web:web", "--fd", str(fd))
        processes.enter_context(running(*server, environment=environment, pass_fds=[fd]))
        with running(*worker, environment=environment | {"WORD_DELAY": "600"}):
            page.goto(site, timeout=60_000)
            page.get_by_role("button", name="Write a post").click()
            expect(page.locator("#draft")).to_have_text("Our", timeout=60_000)
        [job] = app.jobs()
        app.store.expire(job.row.worker)  # instead of waiting for its lease
        processes.enter_context(running(*worker, environment=environment | {"WORD_DELAY": "0"}))
        expect(page.get_by_role("status")).to_have_text("awaiting approval", timeout=60_000)
        expect(page.locator("#draft")).to_have_text(DRAFT)
        page.reload()
        page.get_by_role("button", name="Approve").click()
        expect(page.get_by_role("status")).to_have_text("published")
        expect(page.locator("#draft")).to_have_text(DRAFT)
        job.wait(60)
        links = page.evaluate("JSON.parse(sessionStorage.links)")
        with httpx.Client(base_url=site, timeout=60, trust_env=False) as client:
            assert client.post(links["decision"], json={"ok": False}).json()["sent"] is False
            last_but_one = re.findall(r"event: item\nid: (.*)", client.get(links["events"]).text)[-2]
            resumed = client.get(links["events"], headers={"Last-Event-ID": last_but_one}).text
    assert re.findall("event: (.*)", resumed) == ["item", "status", "end"]
    assert outbox.read_text().splitlines() == [f"writing: {job.id}", f"awaiting approval: {job.id}", f"published: {DRAFT}"]
