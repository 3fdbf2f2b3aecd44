"""The how-to about an upload, and the page of a signed link, in a browser."""

import os
import re
import secrets
import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest
from playwright.sync_api import expect

from docs.reader import DOCS, Reader
from rota import Rota, current_job
from rota.dashboard.server import serving
from rota.http import Api, Links
from support import warm

pytestmark = pytest.mark.slow


def test_the_bar_moves_while_the_job_runs_and_an_open_stream_lets_the_server_stop(page, tmp_path):
    reader = Reader(tmp_path, {})
    for block in re.findall(r"(?ms)^```(?:python|html)\n(.*?)^```", (DOCS / "how-to" / "upload-progress.md").read_text()):
        reader.save(block)
    with ExitStack() as stack:
        app = stack.enter_context(Rota(f"sqlite:///{tmp_path / 'jobs.db'}"))
        app.migrate()
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        environment = os.environ | {"LINK_SECRET": secrets.token_urlsafe()}

        def start(*arguments, **options):
            process = warm.Popen([sys.executable, "-m", *arguments], cwd=tmp_path, env=environment, **options)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        def upload(rows):
            page.goto(f"http://127.0.0.1:{listener.getsockname()[1]}", timeout=60_000)
            page.get_by_label("File").set_input_files({"name": "a.csv", "mimeType": "text/csv", "buffer": b"row\n" * rows})

        fd = listener.fileno()
        server = start("uvicorn", "web:web", "--fd", str(fd), pass_fds=[fd], stdout=subprocess.PIPE, text=True)
        start("rota", "worker", "--app", "tasks:app")
        bad_gateways = [1, 2, 3]  # a stream, the page's question why it failed, and the next stream
        page.route(
            "**/events?*", lambda route: route.fulfill(status=502) if bad_gateways and bad_gateways.pop() else route.fallback()
        )
        upload(3)
        expect(page.get_by_role("status")).to_have_text("Imported 3 rows.", timeout=60_000)
        page.unroute("**/events?*")
        assert not bad_gateways
        upload(10_000)
        page.wait_for_function("(bar => bar.value > 0 && bar.value < 1)(document.querySelector('progress'))", timeout=60_000)
        server.terminate()
        log, _ = server.communicate(timeout=60)
    assert "/events" in log
    assert "signature" not in log


def test_a_person_confirms_a_link_from_a_mail(page, memory):
    @memory.task(keep_result=True)
    def ask() -> bool:
        return current_job().receive("approval", bool, timeout="1d")

    job = ask.enqueue()
    secret = secrets.token_urlsafe()
    with serving(Api(memory, authorize=lambda request: None, secret=secret).wsgi) as url:
        page.goto(Links(secret, url=url).signal(job, "approval", value=True), timeout=60_000)
        page.get_by_role("button", name="Confirm").click()
        expect(page.get_by_role("heading")).to_have_text("Thank you", timeout=60_000)
    memory.drain()
    assert job.result() is True
