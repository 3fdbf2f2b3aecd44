"""Job ids are ordered UUIDv7s that stay unique after any fork."""

import json
import os
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path
from uuid import RFC_4122, UUID

import pytest

from rota import Rota
from rota._utils import ids
from rota._utils.ids import new_id
from support.stores import ready_url

FORKED_IN_C = """
import ctypes, os, rota._utils.ids
rota._utils.ids.time_ns = lambda: 1_800_000_000_000_000_000  # the worst case: the clock does not tell the processes apart
rota._utils.ids.new_id()
for _ in range(4):
    if (pid := ctypes.PyDLL(None).fork()) == 0:
        os.write(1, "".join(rota._utils.ids.new_id() + " " for _ in range(100)).encode())
        os._exit(0)
    os.waitpid(pid, 0)
"""


def test_an_id_is_a_uuid7_of_the_current_millisecond():
    before = time.time_ns() // 1_000_000
    text = new_id()
    parsed = UUID(text)
    assert (str(parsed), parsed.version, parsed.variant) == (text, 7, RFC_4122)
    assert before <= parsed.int >> 80 <= time.time_ns() // 1_000_000


def test_ids_stay_ordered_when_the_clock_steps_back(monkeypatch):
    made = [new_id() for _ in range(5_000)]
    monkeypatch.setattr(ids, "time_ns", lambda: 1)
    made += [new_id() for _ in range(5_000)]
    assert made == sorted(set(made))


@pytest.mark.slow
def test_children_of_a_fork_in_c_make_different_ids():
    made = subprocess.run([sys.executable, "-c", FORKED_IN_C], capture_output=True, text=True, check=True).stdout.split()
    assert len(set(made)) == 400


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
@pytest.mark.full(unless="sqlite")
def test_every_job_enqueued_under_uwsgi_is_stored(kind, request, tmp_path):
    with ready_url(kind, request, tmp_path) as url, socket.create_server(("127.0.0.1", 0)) as listener:
        command = [Path(sys.executable).with_name("pyuwsgi"), "--http-socket", f"fd://{listener.fileno()}", "--master"]
        command += ["--processes", "4", "--need-app", "--wsgi-file", Path(__file__).with_name("uwsgi_app.py")]
        server = subprocess.Popen(
            command, env=os.environ | {"ROTA_URL": url}, pass_fds=[listener.fileno()], start_new_session=True
        )

        def get(begin):
            connection = HTTPConnection(*listener.getsockname(), timeout=60)
            try:
                connection.request("GET", f"/?{begin}")
                return json.load(connection.getresponse())
            finally:
                connection.close()

        try:
            replies = [get(0)]
            with ThreadPoolExecutor(4) as pool:
                while len({reply["pid"] for reply in replies}) == 1:  # the others may be starting
                    replies += pool.map(get, [time.time() + 0.5] * 4)
        finally:
            os.killpg(server.pid, signal.SIGKILL)
            server.wait()
        returned = [id for reply in replies for id in reply["ids"]]
        with Rota(url) as app:
            stored = {job.id for job in app.jobs(limit=len(returned) + 10)}
    assert len(set(returned)) == len(returned) == len(stored) - 2
    assert stored > set(returned)
