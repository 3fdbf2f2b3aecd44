"""The application of `monitored.py`, apart from it so that workers do not import pytest."""

import os
import signal

from mill import app


@app.task(bind=True, name="divide")
def divide(self, number, by, retries=0):
    self.send_event("task-progress", done=1)
    if self.request.retries < retries:
        raise self.retry(exc=KeyError("busy"), countdown=0)
    return number / by


@app.task(name="crash")
def crash():
    os.kill(os.getpid(), signal.SIGKILL)


@app.task(name="silent", send_events=False)
def silent(): ...


@app.task(bind=True, name="guarded")
def guarded(self):
    inspect = app.control.inspect(["one@mill"])
    return [each["id"] for each in inspect.active()["one@mill"]] == [self.request.id]
