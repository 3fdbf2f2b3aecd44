"""`examples/approval` with its real server and worker, in a browser and over HTTP."""

import os
import re
import socket
import subprocess
import sys
from contextlib import contextmanager
from dataclasses import dataclass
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


@dataclass
class Site:
    """The example's running server, and its store."""

    url: str
    app: Rota
    outbox: Path
    environment: dict[str, str]

    def worker(self, word_delay=0):
        command = ("rota", "worker", "--app", "examples.approval.tasks:app")
        return running(*command, environment=self.environment | {"WORD_DELAY": str(word_delay)})

    def write_post(self, page):
        page.goto(self.url, timeout=60_000)
        page.get_by_role("button", name="Write a post").click()

    def check_each_side_effect_happened_once(self):
        [job] = self.app.jobs()
        job.wait(60)
        expected = [f"writing: {job.id}", f"awaiting approval: {job.id}", f"published: {DRAFT}"]
        assert self.outbox.read_text().splitlines() == expected


@pytest.fixture
def site(tmp_path):
    url, outbox = f"sqlite:///{tmp_path / 'jobs.db'}", tmp_path / "outbox.txt"
    environment = {"ROTA_URL": url, "OUTBOX": str(outbox)}
    with Rota(url) as app, socket.create_server(("127.0.0.1", 0)) as listener:
        app.migrate()
        fd = listener.fileno()
        with running("uvicorn", "examples.approval.web:web", "--fd", str(fd), environment=environment, pass_fds=[fd]):
            yield Site(f"http://127.0.0.1:{listener.getsockname()[1]}", app, outbox, environment)


@pytest.fixture
def client(site):
    with httpx.Client(base_url=site.url, timeout=60, trust_env=False) as client:
        yield client


@pytest.fixture
def published(site, client):
    """The links of a post that was approved and published."""
    with site.worker():
        links = client.post("/posts").json()
        assert client.post(links["decision"], json={"ok": True}).json()["sent"] is True
        [job] = site.app.jobs()
        job.wait(60)
    return links


def expect_post(page, status):
    from playwright.sync_api import expect

    expect(page.get_by_role("status")).to_have_text(status, timeout=60_000)
    expect(page.locator("#draft")).to_have_text(DRAFT)


def test_a_worker_that_is_killed_while_it_writes_repeats_no_word_and_no_side_effect(site, page):
    from playwright.sync_api import expect

    with site.worker(word_delay=600):
        site.write_post(page)
        expect(page.locator("#draft")).to_have_text("Our", timeout=60_000)
    [job] = site.app.jobs()
    site.app.store.expire(job.row.worker)  # instead of waiting for its lease
    with site.worker():
        expect_post(page, "awaiting approval")
        page.reload()  # the new page gets the words of both tries
        page.get_by_role("button", name="Approve").click()
        expect_post(page, "published")
        site.check_each_side_effect_happened_once()


def test_a_second_decision_is_not_sent(site, client, published):
    assert client.post(published["decision"], json={"ok": False}).json()["sent"] is False
    site.check_each_side_effect_happened_once()


def test_the_events_resume_after_the_last_event_id(client, published):
    last_but_one = re.findall(r"event: item\nid: (.*)", client.get(published["events"]).text)[-2]
    resumed = client.get(published["events"], headers={"Last-Event-ID": last_but_one}).text
    assert re.findall("event: (.*)", resumed) == ["item", "status", "end"]
