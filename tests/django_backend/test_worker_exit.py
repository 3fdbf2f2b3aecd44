"""A worker forces its own process to exit, but not a program whose worker has stopped cleanly."""

import pytest

from django_backend.user_project import python, sqlite

pytestmark = pytest.mark.slow

SET_UP = """
import django
django.setup()
import os, signal, threading
from django.core.management import call_command, execute_from_command_line
from rota.django import app
from rota.worker import shutdown

shutdown._EXIT_GRACE = 0
released = threading.Event()
call_command("migrate", verbosity=0)

def linger():
    if not released.wait(60):
        print("the thread has kept the process")

app.task(name="leave")(lambda: threading.Thread(target=linger, daemon=False).start()).enqueue()
"""
BURST = 'call_command("rota", "worker", "--burst", "--log-level=warning")'
STOPPED = """
app.task(name="terminate")(lambda: os.kill(os.getpid(), signal.SIGTERM)).enqueue()
call_command("rota", "worker", "--concurrency=1", "--log-level=warning")
"""
GOES_ON = """
for thread in threading.enumerate():
    if thread.name == "rota-exit":
        thread.join()
print("the program goes on")
released.set()
"""
SHELL = 'execute_from_command_line(["manage.py", "rota", "worker", "--burst", "--log-level=warning"])'
TERMINATED = """
@app.task(name="terminate")
def terminate():
    os.kill(os.getpid(), signal.SIGTERM)
    released.wait(60)

terminate.enqueue()
call_command("rota", "worker", "--burst", "--shutdown-timeout=0", "--concurrency=1", "--log-level=warning")
"""
CANCELLED = """
import asyncio

@app.task(name="terminate")
async def terminate():
    os.kill(os.getpid(), signal.SIGTERM)
    await asyncio.get_running_loop().run_in_executor(None, linger)  # the thread lacks the job's context

terminate.enqueue()
call_command("rota", "worker", "--shutdown-timeout=0", "--concurrency=1", "--log-level=warning")
"""
HUNG = """
from rota.worker import watchdog
from rota.worker.dispatch.dispatcher import Dispatcher

def hang(self):
    threading.Thread(target=linger, daemon=False).start()
    os.kill(os.getpid(), signal.SIGTERM)
    released.wait()

Dispatcher.dispatch, watchdog._GRACE = hang, 0
call_command("rota", "worker", "--shutdown-timeout=0", "--log-level=warning")
"""


@pytest.mark.parametrize("call", [BURST, STOPPED], ids=["burst", "SIGTERM"])
def test_a_program_goes_on_after_call_command_although_a_job_left_a_thread(tmp_path, call):
    assert "the program goes on" in python(tmp_path, "-c", SET_UP + call + GOES_ON, DATABASES={"default": sqlite(tmp_path)})


@pytest.mark.parametrize(
    "program", [SHELL, TERMINATED, CANCELLED, HUNG], ids=["manage.py", "stuck job", "cancelled job", "hung dispatcher"]
)
def test_the_process_exits_although_a_job_left_a_thread(tmp_path, program):
    assert "has kept the process" not in python(tmp_path, "-c", SET_UP + program, DATABASES={"default": sqlite(tmp_path)})
