"""Tests of `django_site`. They run in an environment with Celery, in a copy of this folder."""

import json
import os
import subprocess
import sys
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import django
import pytest
from celery.exceptions import TimeLimitExceeded
from django.core.management import call_command
from django.db import transaction
from django_site import URL, hang
from site_urls import receipt

from rota import Rota


@pytest.fixture(scope="module")
def store():
    with Rota(URL) as store:
        store.migrate()
        django.setup()
        call_command("migrate")
        yield store


def test_delay_joins_the_transaction(store):
    def orders():
        return [json.loads(job.row.args)["args"] for job in store.jobs(task="receipt")]

    with suppress(KeyError), transaction.atomic():
        receipt.apply_async([1], queue="unserved")
        raise KeyError
    with transaction.atomic():
        receipt.apply_async([2], queue="unserved")
        assert orders() == []
    assert orders() == [[2]]


def test_a_worker_with_a_connection_pool_runs_the_database_schedulers_tasks_and_reports_a_time_limit(store):
    from django_celery_beat.models import IntervalSchedule, PeriodicTask

    interval = IntervalSchedule.objects.create(every=1, period="seconds")
    PeriodicTask.objects.create(name="receipt", task="receipt", args="[3]", interval=interval)
    with ExitStack() as stack:
        for command in (["beat"], ["worker", "-c", "1", "-f", "worker.log"]):
            rota = [sys.executable, "-m", "rota", "celery", "-A", "django_site", *command]
            stack.callback(stack.enter_context(subprocess.Popen(rota, env=os.environ | {"POOL": "1"})).kill)
        deadline = time.monotonic() + 120
        while not store.jobs(task="receipt", status="succeeded"):
            assert time.monotonic() < deadline
            time.sleep(0.05)
        with pytest.raises(TimeLimitExceeded):
            hang.delay().get(timeout=120, interval=0.05)
        assert "cannot be reported" not in Path("worker.log").read_text()
