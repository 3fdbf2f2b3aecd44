"""Django's own tests of its tasks framework pass against the backend. They are fetched from Django's source archive."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from django_backend.acceptance.projects import Project
from support import django_environments
from support.stores import fresh_url, kinds

pytestmark = [pytest.mark.slow, pytest.mark.timeout(django_environments.FETCHING)]

NOT_APPLICABLE = {
    # These change the dummy backend's result object in place, but Rota's results are in a store.
    "tasks.test_dummy_backend.DummyBackendTestCase.test_refresh_result",
    "tasks.test_dummy_backend.DummyBackendTestCase.test_refresh_result_async",
    # These assert that results and `run_after` are not supported.
    "tasks.test_immediate_backend.ImmediateBackendTestCase.test_cannot_get_result",
    "tasks.test_immediate_backend.ImmediateBackendTestCase.test_cannot_refresh_result",
    "tasks.test_immediate_backend.ImmediateBackendTestCase.test_cannot_pass_run_after",
    # These assert that a job exists, or has run, before its transaction commits. Rota enqueues it with the commit.
    "tasks.test_dummy_backend.DummyBackendTransactionTestCase.test_doesnt_wait_until_transaction_commit_by_default",
    "tasks.test_immediate_backend.ImmediateBackendTransactionTestCase.test_doesnt_wait_until_transaction_commit_by_default",
}


@pytest.mark.parametrize("store", kinds("postgres", "sqlite", "redis"))
@pytest.mark.full
def test_djangos_own_tests_pass(store: str, request: pytest.FixtureRequest, tmp_path: Path) -> None:
    project = Project(django_environments.python("django-6.1"), tmp_path)
    runner = Path(__file__).with_name("upstream_runner.py")
    tests = django_environments.upstream_tests("django-6.1")
    with fresh_url(store, request, tmp_path) as url:
        report = json.loads(project.run(project.python, runner, tests, url).splitlines()[-1])
    assert report["url"] == url
    unexpected = [f"{name}\n{trace}" for name, trace in report["failed"].items() if name not in NOT_APPLICABLE]
    assert not unexpected, "\n".join(unexpected)
    assert set(report["failed"]) == NOT_APPLICABLE
    assert report["ran"] == len(report["tests"]) >= 76
