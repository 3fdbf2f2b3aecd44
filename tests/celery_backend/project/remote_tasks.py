"""The application of `remote.py`, apart from it so that workers do not import pytest."""

import os

from celery import signals
from celery.worker.control import inspect_command
from mill import app, note

app.conf.update(payment_token="hunter2", shop_name="mill")


@signals.task_received.connect
def received(request, **_):
    note(f"received {request.id} {request.request_dict['retries']} in {os.getpid()}")


@inspect_command()
def whoami(state, fail=False):
    return state.consumer if fail else [state.hostname, os.getpid()]


@app.task(bind=True, name="remote.total", owner="billing")
def total(self, numbers, retries=0):
    if self.request.retries < retries:
        raise self.retry(countdown=0)
    return sum(numbers)
