"""Runs Django's own `tests/tasks` against `RotaBackend`: `upstream_runner.py TESTS_FOLDER STORE_URL`.

Those tests name Django's dummy and immediate backends, so both names are bound to subclasses of Rota's before the tests are
imported. The last line of the output is JSON: the tests that ran, and the traceback of each that did not pass.
"""

from __future__ import annotations

import json
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import django
from django.conf import settings
from django.tasks.backends import dummy, immediate
from django.test.runner import DiscoverRunner
from django.test.utils import iter_test_cases

FOLDER, URL = sys.argv[1:]
MODULES = ("tasks.test_tasks", "tasks.test_dummy_backend", "tasks.test_immediate_backend")
"""The remaining module, `test_custom_backend`, defines its own backends."""

settings.configure(
    INSTALLED_APPS=["rota.django"], DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
)
django.setup()

from rota import State  # noqa: E402
from rota.django import RotaBackend, get_app  # noqa: E402


class Backend(RotaBackend):
    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        self.app.url = URL


class DummyBackend(Backend):
    """Lists and deletes the jobs in the store."""

    @property
    def results(self) -> list[Any]:
        return [self.get_result(job.id) for job in self.app.jobs(status=list(State))]

    def clear(self) -> None:
        empty_store()


class ImmediateBackend(Backend):
    """Stores a job, runs it once, and reads its result from the store."""

    def enqueue(self, task: Any, args: Any, kwargs: Any) -> Any:
        result = super().enqueue(task.using(max_attempts=1), args, kwargs)
        with ThreadPoolExecutor(1) as worker:  # like a real worker, it is outside the caller's `sync_to_async`
            worker.submit(self.app.drain).result()
        result.refresh()
        object.__setattr__(result, "task", task)
        return result


def empty_store() -> None:
    app = get_app()
    for job in app.jobs(status=["scheduled", "queued"]):
        job.cancel()
    app.purge(succeeded=0, failed=0, cancelled=0)


class Result(unittest.TextTestResult):
    def startTest(self, test: unittest.TestCase) -> None:
        empty_store()
        super().startTest(test)


def main() -> None:
    dummy.DummyBackend, immediate.ImmediateBackend = DummyBackend, ImmediateBackend
    sys.path.insert(0, FOLDER)
    runner = DiscoverRunner(verbosity=0)
    runner.get_resultclass = lambda: Result
    suite = runner.build_suite(MODULES)
    names = [test.id() for test in iter_test_cases(suite)]
    runner.setup_databases()  # but not the test environment, in which Rota would replace the store with one in memory
    result = runner.run_suite(suite)
    others = [*result.failures, *result.errors, *result.skipped]
    failed = {getattr(test, "test_case", test).id(): trace for test, trace in others}
    print(json.dumps({"ran": result.testsRun, "tests": names, "failed": failed, "url": get_app().url}))


if __name__ == "__main__":
    main()
